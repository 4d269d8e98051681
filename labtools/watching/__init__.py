"""What the pages of `--watch` share, whether the programs are real or simulated.

launcher/live/ runs real programs behind its page, and simulation/page/ simulated ones. Both import
this package, so it imports neither. It may use the grader's harness and reports, and Raft's rules.

views         what the templates draw, as plain data
page/         the templates, styles and scripts
drawing       fills the templates, and serves a page
web_server    the server below it; a copy of lab 5's
ports         the default port of each page
disturbances  the faults of the network that a user can ask for, also in labtools.testing
request_form  the form for a client's request
call_fields   the messages of a call, field by field
edits         brings the user's edits into the copy in which a program restarts
raft_state    what the calls between Raft servers prove of each one
ballots       the votes that these calls show
raft_labs     the rules and the requests of labs 6, 6b and 6c
"""
