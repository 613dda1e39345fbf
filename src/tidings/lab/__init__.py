"""The lab: tools to try Tidings, which no service imports. It has the simulator, the proof and the demo."""
