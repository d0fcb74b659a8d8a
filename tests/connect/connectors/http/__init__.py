"""Tests for the HTTP connectors."""
