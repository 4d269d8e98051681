"""Where the pages are served, unless the user names a port."""

PAGES = 8005  # the port of the ring's page; the cluster's has the next one
