// SwiftPM requires a header. Swift calls nothing in this module.
