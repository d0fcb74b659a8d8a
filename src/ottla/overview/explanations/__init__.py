"""Answers operators' questions, such as why a group is stalled or a partition is offline.

Each answer is an `explanation.Explanation`, which includes its evidence and the command to run next. Start
with `questions`, which has the entry points for a cluster, a group and a topic. The `*_facts` modules define
or gather what is known, and the `*_causes` modules turn those facts into explanations.
"""
