"""What a check works with. labtools.author offers it; nothing here knows a lab."""
