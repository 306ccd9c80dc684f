// One role in a benchmark or test of the overlay's data path: `overlay-bench ROLE …`, each in its own network
// namespace. Tests/Unit/Network/NodeNetworkTests/Dataplane/pair.sh combines them. The keys are fixed, so this is not for real use.

import Glibc

let arguments = Array(CommandLine.arguments.dropFirst())
signal(SIGPIPE, SIG_IGN)

func argument(_ index: Int) -> String {
    guard index < arguments.count else {
        say("usage: overlay-bench node|relay|side|sink|source|udpsink|udpsource|flows|ping|capture|marker …")
        exit(2)
    }
    return arguments[index]
}

func number(_ index: Int) -> Int { Int(argument(index)) ?? 0 }

switch argument(0) {
case "node":
    runNode(
        isFirst: argument(1) == "a", bind: argument(2), peer: argument(3), tap: argument(4), mtu: number(5),
        allowsAES: argument(6) != "chacha", threads: number(7), until: argument(8),
        relay: arguments.count > 9 ? argument(9) : "")
case "relay": runRelay(peers: [argument(1), argument(2)], until: argument(3))
case "side":
    runSide(
        argument(1) == "seal" ? .seal : .open, threads: number(2), seconds: number(3), bind: argument(4),
        peer: argument(5), tap: argument(6))
case "sink": runSink(port: UInt16(number(1)))
case "source": runSource(address: argument(1), port: UInt16(number(2)), seconds: number(3))
case "udpsink": runDatagramSink(port: UInt16(number(1)))
case "udpsource":
    runDatagramSource(
        address: argument(1), port: UInt16(number(2)), seconds: number(3),
        count: arguments.count > 4 ? UInt64(number(4)) : nil)
case "flows": runFlows(address: argument(1), port: UInt16(number(2)), count: number(3))
case "ping": runPing(address: argument(1), count: number(2))
case "capture": runCapture(marker: argument(1), until: argument(2))
case "marker": sendMarker(address: argument(1), port: UInt16(number(2)), marker: argument(3))
default: _ = argument(.max)
}
