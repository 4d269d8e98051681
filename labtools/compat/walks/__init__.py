"""`Walk`, by which a teacher's lab may take its points from a model: see authoring-walks.md."""
