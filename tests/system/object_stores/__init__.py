"""Tests of every part that uses S3, against one table of server behaviours."""
