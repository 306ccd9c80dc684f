// Only this module is compiled for static linking, so only its imports name the libraries that Foundation's archive needs.
import Foundation
import RootCommand

await Swarmctl.launch()
