"""The Processor API: the contexts and state stores available to custom processors."""
