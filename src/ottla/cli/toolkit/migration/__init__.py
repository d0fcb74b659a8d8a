"""Tells the user of another image which variables to use with Ottla's image."""
