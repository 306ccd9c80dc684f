import Foundation
import Testing

// Recurring failures of cluster networks that need a real kernel to reproduce.

extension AttachableTests {
    /// R6: the moved container sends nothing, so peers cannot learn its new location from traffic.
    @Test func r6AnAddressThatMovesToAnotherNodeIsReachedThereAtOnce() throws {
        let lab = try #require(Lab.current)
        try lab.on("n1", "network", "create", "--attachable", "--subnet", "10.53.0.0/24", "moves")
        for node in lab.nodes {
            try lab.on(
                node, "run", "--detach", "--init", "--name", "asks", "--network", "moves", "box:1", "sleep", "1000")
        }
        let server = ["--network", "moves", "--ip", "10.53.0.9", "box:1", "sh", "-c", NetworkChecks.server]
        let ask = ["swarmctl", "exec", "asks", "timeout", "1", "wget", "-q", "-O", "-", "http://10.53.0.9/"]
        for node in ["n1", "n2", "n1"] {
            // The managers may not have heard yet that the address is free.
            try lab.waitUntil("it starts on \(node)") {
                _ = try lab.exec(node, ["swarmctl", "rm", "--force", "moved"])
                return try lab.exec(node, ["swarmctl", "run", "--detach", "--init", "--name", "moved"] + server).status
                    == 0
            }
            for other in lab.nodes {
                try lab.waitUntil("a container of \(other) reaches it on \(node)", seconds: 5) {
                    try lab.exec(other, ask).status == 0
                }
            }
            try lab.on(node, "rm", "--force", "moved")
        }
        for node in lab.nodes { try lab.on(node, "rm", "--force", "asks") }
    }
}

extension VirtualIPTests {
    /// Opens connections, waits until conntrack has expired them as idle, and sends again.
    private static let idler = """
        import socket, sys, time
        for _ in range(4):
            peer = socket.create_connection((sys.argv[1], 80), timeout=5)
            peer.sendall(b"GET / HTTP/1.0\\r\\n")
            flow = "sport=%d " % peer.getsockname()[1]
            while flow in open("/proc/net/nf_conntrack").read(): time.sleep(0.05)
            try: peer.sendall(b"\\r\\n"); print("answered" if peer.recv(100) else "ended")
            except ConnectionError: print("ended")
        """

    /// R8: no connection through a virtual IP hangs, however long it was idle. None expires in less than 20 minutes.
    @Test func r8AnIdleConnectionGoesOnOrEndsAndNeverHangs() throws {
        let lab = try #require(Lab.current)
        try lab.on("n1", "network", "create", "--attachable", "idle")
        try NetworkChecks(lab: lab).create(
            "rests",
            [
                "--endpoint-mode", "vip", "--network", "idle", "--mode", "global", "--init", "box:1", "sh", "-c",
                NetworkChecks.server,
            ])
        try lab.on("n2", "run", "--detach", "--init", "--name", "idler", "--network", "idle", "box:1", "sleep", "1000")
        let pid = try lab.on("n2", "inspect", "idler", "--format", "{{.State.Pid}}")
        let limit = "/proc/sys/net/netfilter/nf_conntrack_tcp_timeout_established"
        let usual = try lab.exec("n2", Lab.inside(pid, ["cat", limit])).output.trimmingCharacters(
            in: .whitespacesAndNewlines)
        #expect(Int(usual) ?? 0 > 1_200, "\(usual) s")
        var addresses: Set<String> = []
        try lab.waitUntil("the name of both tasks leads to one address") {
            addresses = try lab.addresses(of: "rests", node: "n2", inside: pid)
            return try addresses.count == 1 && lab.addresses(of: "tasks.rests", node: "n2", inside: pid).count == 2
        }
        _ = try lab.exec("n2", Lab.inside(pid, ["sh", "-c", "echo 1 > \(limit)"]))
        let command = ["timeout", "20", "/usr/bin/python3", "-c", VirtualIPTests.idler, try #require(addresses.first)]
        let result = try lab.exec("n2", Lab.inside(pid, command))
        let lines = result.output.split(separator: "\n")
        #expect(lines.count == 4 && lines.allSatisfy { ["answered", "ended"].contains($0) }, "\(result)")
        try lab.on("n2", "rm", "--force", "idler")
        try lab.on("n1", "service", "rm", "rests")
    }
}
