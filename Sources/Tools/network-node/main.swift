// A node's network without the rest of the node, driven line by line. The two-node test runs it in each namespace.
import ContainerRuntime
import Glibc
import NodeNetwork

NetworkProgram.runIfAsked { try SeccompProfile.networkFilter(isKeeper: $0) }
guard let driver = Driver(arguments: Array(CommandLine.arguments.dropFirst())) else {
    print("usage: network-node NODE UNDERLAY-ADDRESS PORT RUN-FOLDER RESOLV-CONF KEY-BYTE")
    exit(2)
}
await driver.run()
