"""Who uses the console, and the trail of what they have read and changed."""
