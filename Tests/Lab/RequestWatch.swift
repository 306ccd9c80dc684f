import Foundation
import Testing

/// Sends requests to a service continuously over every client path, each on a new connection: 200 a second with four
/// nodes.
///
/// From outside, it calls the published port on each node. From a container on each node, it calls a task found by
/// `tasks.NAME`, and the address of NAME, which is the virtual IP if the service has one.
struct RequestWatch {
    /// The results for one path.
    struct Report: Decodable {
        /// `port of n1`, `web from n1`.
        var way: String
        var answered: Int
        /// Requests that got no response within the timeout, or a response other than the page.
        var failed: Int
        /// Connections whose first packet was lost, not merely late. A lost reply to it looks like a late one.
        var lostPackets: Int
        /// Seconds. On a busy machine this exceeds a second without any loss.
        var slowest: Double
        /// The start time of the slowest request, for searching the nodes' logs.
        var slowestAt: String
        /// The longest times between two answers, in seconds.
        var gaps: [Double]
        var problems: [String]
    }

    /// Request intervals in seconds: for each of the four ports, and for each of the two names in four containers.
    private static let (portPause, namePause) = (0.05, 1.0 / 15)

    private static let script = """
        import asyncio, json, os, socket, struct, sys, time
        stop, count, pause, timeout, ways = sys.argv[1], sys.argv[2], float(sys.argv[3]), int(sys.argv[4]), sys.argv[5:]
        async def address(host):
            if host[0].isdigit(): return host
            loop, name = asyncio.get_running_loop(), b"".join(bytes([len(part)]) + part.encode() for part in host.split("."))
            with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as resolver:
                resolver.setblocking(False)
                resolver.connect(("127.0.0.11", 53))
                await loop.sock_sendall(resolver, struct.pack(">6H", 1, 0x100, 1, 0, 0, 0) + name + b"\\0" + struct.pack(">2H", 1, 1))
                answer = await loop.sock_recv(resolver, 4096)
            if answer[3] & 15 or not answer[7]: raise OSError("no address of %s: code %d" % (host, answer[3] & 15))
            return socket.inet_ntoa(answer[-4:])
        def lost_first_packet(writer, seconds):
            # A lost first packet is repeated after a second. A shorter round trip means that only a repetition arrived.
            # One that the task rejects, because it has the client's port in TIME_WAIT, is repeated at once and was not lost.
            info = writer.get_extra_info("socket").getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 104)
            microseconds, repetitions = struct.unpack("68xI28xI", info)
            return repetitions > 0 and microseconds < 990_000 and seconds > 0.99
        class Way:
            def __init__(self, text):
                self.name, place = text.split("=")
                self.host, self.port = place.split(":")
                self.answers, self.problems, self.lost, self.slowest, self.slowest_at = [], [], 0, 0.0, ""
            async def ask(self):
                begin, at = time.monotonic(), time.strftime("%H:%M:%S")
                try:
                    async with asyncio.timeout(timeout):
                        reader, writer = await asyncio.open_connection(await address(self.host), int(self.port))
                        self.lost += lost_first_packet(writer, time.monotonic() - begin)
                        writer.write(b"GET / HTTP/1.0\\r\\n\\r\\n")
                        answer = await reader.read()
                        writer.close()
                    if b" 200 " not in answer: raise OSError("another answer: %r" % answer[:80])
                    self.answers.append(time.monotonic())
                except (OSError, TimeoutError) as error: self.problems.append(repr(error))
                seconds = time.monotonic() - begin
                if seconds > self.slowest: self.slowest, self.slowest_at = seconds, at
            def report(self):
                gaps = sorted((b - a for a, b in zip(self.answers, self.answers[1:])), reverse=True)
                return {"way": self.name, "answered": len(self.answers), "failed": len(self.problems), "lostPackets": self.lost,
                        "slowest": self.slowest, "slowestAt": self.slowest_at, "gaps": gaps[:5], "problems": self.problems[:3]}
        async def main():
            all, end = [Way(text) for text in ways], time.monotonic() + 240
            async with asyncio.TaskGroup() as group:
                while not os.path.exists(stop) and time.monotonic() < end:
                    begin = time.monotonic()
                    for way in all: group.create_task(way.ask())
                    with open(count + ".new", "w") as file: file.write(str(sum(len(way.answers) for way in all)))
                    os.replace(count + ".new", count)
                    await asyncio.sleep(max(0, begin + pause - time.monotonic()))
            print(json.dumps([way.report() for way in all]), flush=True)
        asyncio.run(main())
        """

    private let lab: Lab
    private let base: String
    private let timeoutSeconds: Int
    private var hosts = ["outside"]

    /// - Parameter clients: a service with a container on each node, which must not change meanwhile.
    init(_ lab: Lab, of service: String, port: Int, from clients: String, timeoutSeconds: Int = 5) throws {
        self.lab = lab
        self.timeoutSeconds = timeoutSeconds
        base = "\(lab.folder)/requests-\(service)"
        try lab.weighByNodes()
        try RequestWatch.script.write(toFile: "\(base).py", atomically: true, encoding: .utf8)
        // Remove the stop file of an earlier watch.
        try? FileManager.default.removeItem(atPath: "\(base).stop")
        for node in lab.nodes {
            hosts.append(node)
            let container = try lab.processID(of: clients, on: node)
            let ways = ["tasks.\(service)", service].map { "\($0) from \(node)=\($0):80" }
            try start(on: node, RequestWatch.namePause, ways) { Lab.inside(container, $0) }
        }
        let ports = lab.nodes.map { "port of \($0)=\(lab.address(of: $0)):\(port)" }
        try start(on: "outside", RequestWatch.portPause, ports) { $0 }
    }

    private func start(
        on host: String, _ pause: Double, _ ways: [String], _ place: (_ command: [String]) -> [String]
    ) throws {
        let files = ["\(base).py", "\(base).stop", "\(base)-\(host).count"]
        let command = place(["/usr/bin/python3"] + files + ["\(pause)", "\(timeoutSeconds)"] + ways)
        _ = try lab.start(host, command, output: "\(base)-\(host).json")
    }

    /// The number of requests answered so far, over all clients.
    func answered() throws -> Int {
        try hosts.map { host in
            try #require(Int(String(contentsOfFile: "\(base)-\(host).count", encoding: .utf8)))
        }.reduce(0, +)
    }

    func end() throws -> [Report] {
        try "".write(toFile: "\(base).stop", atomically: true, encoding: .utf8)
        return try hosts.flatMap { host in
            var reports: [Report] = []
            try lab.waitUntil("the last request from \(host) has ended") {
                let text = try Data(contentsOf: URL(fileURLWithPath: "\(base)-\(host).json"))
                reports = try JSONDecoder().decode([Report].self, from: text)
                return true
            }
            return reports
        }
    }
}
