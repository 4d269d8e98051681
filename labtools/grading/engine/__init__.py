"""From a submission to its points. It starts no process, and knows no lab by its number.

grade         runs a lab's build, its gate and its checks
options       says how to grade; listener follows the grading
tries         has the rules: when a check is tried again, and what its tries add up to
retries       runs a job as often as those rules ask
failed_first  shows soon whether the test cases that failed last time fail again
load          tells whether a busy machine can be the cause of a failure
scenarios     joins the outcomes of a check's scenarios
second_run    traces a failed scenario, for the student's own lines
scoring       turns the checks' outcomes into results: violations, excuses and caps
rescoring     scores stored results by another rubric
order         tells which failure to mend first
"""
