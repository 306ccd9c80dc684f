// Nothing imports this target: the programs only link it. SwiftPM requires a header.
