// Nothing imports this target: swarmctl only links it. SwiftPM requires a header.
