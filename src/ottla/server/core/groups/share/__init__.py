"""Manages share group membership and partition assignment (KIP-932)."""
