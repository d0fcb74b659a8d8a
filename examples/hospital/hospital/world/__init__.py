"""Simulates what a real hospital would already have: patients, bedside monitors and a blood analyser."""
