import Foundation
import Testing

/// Services that act on their requests.
extension FrontDoorTests {
    /// How many of 40 requests each version has answered.
    private func versions(_ options: String...) throws -> [String: Int] {
        let curl = ["curl", "-s", "-H", "Host: shop.test", "http://\(lab.address(of: "n2"))/[1-40]"]
        let lines = try lab.exec("outside", curl + options).output.split(separator: "\n")
        return Dictionary(
            lines.filter { $0.hasPrefix("version ") }.map { (String($0.prefix(9)), 1) }, uniquingKeysWith: +)
    }

    private func update() throws -> String {
        try lab.on("n1", "service", "inspect", "shop_web", "--format", "{{.UpdateStatus.Message}}")
    }

    @Test func aCanaryIsPromotedOnRequestAndTakenBackForItsErrors() throws {
        let keys = "x-http: shop.test, x-canary: {share: 50%, header: X-Canary, promote_after: manual}"
        _ = try lab.exec("n1", ["swarmctl", "service", "rm", "shop_web"])
        try deploy(keys)
        let printed = try deploy(keys, version: 2)
        #expect(printed.contains("service promote shop_web"), "\(printed)")
        try lab.waitUntil("both versions answer") { try versions().count == 2 }
        #expect(try versions("-H", "X-Canary: always") == ["version 2": 40])
        #expect(try versions("-H", "X-Canary: never") == ["version 1": 40])
        let tasks = try lab.exec("n1", ["swarmctl", "service", "ps", "shop_web"])
        #expect(tasks.output.contains("(canary)") && tasks.errors.contains("shop_web: canary: "), "\(tasks)")
        try lab.on("n1", "service", "promote", "shop_web")
        try lab.waitUntil("the new version has all requests") {
            try versions("-H", "X-Canary: never") == ["version 2": 40]
        }

        try deploy(keys, version: 5)
        try lab.waitUntil("the canary is taken back") {
            _ = try versions()
            return try update().contains("taken back due to its errors")
        }
        try lab.waitUntil("it gets no request") { try versions("-H", "X-Canary: always") == ["version 2": 40] }
    }

    @Test func aTaskThatDoesNotListenNeverCountsAsRunning() throws {
        let create = ["swarmctl", "service", "create", "--no-resolve-image", "--name", "deaf", "--timeout", "12s"]
        let result = try lab.exec(
            "n1", create + ["--http", "deaf.test", "--http-port", "80", "--init", "box:1", "sleep", "100"])
        #expect(result.status == 3, "\(result)")
        try lab.on("n1", "service", "rm", "deaf")
    }

    @Test func aServiceSleepsUnlessARequestIsOpenAndWakesAtTheNext() throws {
        let keys = "x-http: shop.test, x-sleep: 2s"
        func isAsleep() throws -> Bool {
            try lab.on("n1", "service", "ls").contains("asleep")
                && !lab.tasks(of: "shop_web").contains(where: \.isRunning)
        }
        try deploy(keys)
        try lab.waitUntil("it sleeps") { try isAsleep() }
        #expect(try get("http://shop.test/a", "-d", "body").contains("version 1, /a, 4 bytes"))
        // curl reports 28 if it has ended the stream itself. Its time includes a wake, should the service sleep again.
        let stream = try get("http://shop.test/events", "-N", "--max-time", "15", "-w", "%{exitcode}")
        #expect(stream.hasSuffix("data: first\n\n28"), "\(stream)")
        try lab.waitUntil("it sleeps again") { try isAsleep() }
    }
}
