"""What the tasks of labs 6, 6b and 6c allow. A specification has no time, and blames no server."""
