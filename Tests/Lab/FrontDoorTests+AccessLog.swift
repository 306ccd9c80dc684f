import Foundation
import Testing

extension FrontDoorTests {
    @Test func theEntryNodeLogsRequestsWhileItIsToldTo() throws {
        func refusal(on node: String, _ options: String...) throws -> String {
            try lab.exec(node, ["swarmctl", "http", "logs"] + options).errors
        }
        func last(_ host: String) throws -> [String: Any] {
            let line = try lab.on("n1", "http", "logs", "--tail", "1", host)
            return try JSONSerialization.jsonObject(with: Data(line.utf8)) as? [String: Any] ?? [:]
        }
        try deploy("x-http: shop.test")
        try lab.waitUntil("the log is off") { try refusal(on: "n1").contains("http set --access-log") }
        try lab.on("n1", "http", "set", "--access-log")
        let agent = #"a"}\"#
        try lab.waitUntil("a request is logged") {
            _ = try get("http://shop.test/a?secret", "-A", agent)
            return try last("shop.test")["status"] as? Int == 200
        }
        let line = try last("shop.test").compactMapValues { $0 as? String }
        #expect(line["client"] == lab.address(of: "outside") && line["service"] == "shop_web", "\(line)")
        #expect(line["path"] == "/a" && line["user_agent"] == agent, "\(line)")
        let mode = try lab.exec("n1", ["stat", "-c", "%a %u", "/var/lib/swarm/http/access.log"])
        #expect(mode.output.hasPrefix("600 0"), "\(mode)")
        try lab.waitUntil("the relay says so") { try refusal(on: "n1", "--node", "n2").contains("no entry node") }

        let followed = folder + "/followed"
        let follower = try lab.start("n1", ["swarmctl", "http", "logs", "-f", "other.test"], output: followed)
        try lab.waitUntil("the front door's own answer is followed") {
            _ = try get("http://other.test/")
            return try String(contentsOfFile: followed, encoding: .utf8).contains(#""status":404"#)
        }
        try lab.stop(follower, on: "n1")

        try lab.on("n1", "http", "set", "--no-access-log")
        try lab.waitUntil("the log is off again") { try refusal(on: "n1").contains("http set --access-log") }
        // The other tests may need the ports.
        try thePortsAreFreeAgainWithoutAHost()
    }
}
