"""Turns results into tables, a chart and the text of the documentation."""
