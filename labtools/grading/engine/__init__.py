"""From a submission to its points. It starts no process, and knows no lab by its number.

grade      runs a lab's build, its gate and the tries of its checks
scoring    turns their outcomes into results: violations, excuses and caps
"""
