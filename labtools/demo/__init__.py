"""`labs demo`, which runs every lab and shows what it does."""
