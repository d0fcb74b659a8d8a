"""The parts that a node starts: its replica of the metadata log, a controller and a broker."""
