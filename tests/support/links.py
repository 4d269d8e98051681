"""Follow the links of a page in Markdown."""

import re
from pathlib import Path


def broken_links(page: Path) -> list[str]:
    """Return the links of a page that lead to no file, or to no heading of that file."""
    broken = []
    for link, anchor in re.findall(r"\]\((?!\w+://)([^)#]*)#?([^)]*)\)", page.read_text("utf-8")):
        target = page.parent / link if link else page
        if not target.exists() or (anchor and anchor not in anchors_of(target)):
            broken.append(f"{link}#{anchor}" if anchor else link)
    return broken


def anchors_of(page: Path) -> list[str]:
    """Return the anchors that GitHub gives the headings of a page."""
    headings = re.findall(r"(?m)^#+ (.*)", page.read_text("utf-8").lower())
    return [re.sub(r"[^\w -]", "", heading).replace(" ", "-") for heading in headings]
