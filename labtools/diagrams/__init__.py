"""Draw a run, for the grader's reports and for the pages of `--watch`.

sequence   lays out the events of a run as a sequence diagram
pictures   lays out a state, such as a ring or the logs of a cluster
rendering  loads the templates that draw both, and the frame that every page has
"""
