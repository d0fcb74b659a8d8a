"""Answers to the questions of operators, each with its evidence and the next command."""
