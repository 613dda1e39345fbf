"""The parts that providers of all channels share: the registry, HTTP APIs, the console and the sandbox."""
