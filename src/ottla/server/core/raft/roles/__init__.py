"""The roles of a replica (KIP-595, KIP-996): one file for the state and the behaviour of each."""
