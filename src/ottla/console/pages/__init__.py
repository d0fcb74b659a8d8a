"""One file for each subject, with a list `PAGES`. To add a page, add a file and its template."""
