"""Labs 6 and 6b: start a submission's servers, clusters and client, and judge their history."""
