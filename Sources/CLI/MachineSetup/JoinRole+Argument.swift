import ArgumentParser
import SwarmClient

extension JoinRole: ExpressibleByArgument {}
