import ClusterModel
import Primitives
import SettingParsers
import TestSupport
import Testing

@Suite struct ReadinessLabelTests {
    private func read(_ labels: [String: String]) throws(Failure) -> Readiness? {
        try Readiness(
            labels: Dictionary(uniqueKeysWithValues: labels.map { ("swarm.readiness." + $0.key, $0.value) }))
    }

    @Test func onlyTheStartPeriodMayStandWithoutAProbe() throws {
        #expect(try read(["start-period": "30s"]) == nil)
        #expect(throws: Failure.self) { try read(["start-period": "soon"]) }
        #expect(throws: Failure.self) { try read(["start-period": "30s", "retries": "2"]) }
    }

    @Test func labelsConfigureTheReadinessProbe() throws {
        #expect(try Readiness(labels: ["a": "b"]) == nil)
        #expect(try read(["tcp": "5432"]) == Readiness(.tcp(5432)))
        #expect(
            try read(["tcp": "1", "interval": "1m", "timeout": "10s", "retries": "7", "start-period": "0"])
                == Readiness(
                    .tcp(1), interval: .seconds(60), timeout: .seconds(10), retries: 7, startPeriod: .zero))
        #expect(try read(["http": "8080"]) == Readiness(.http(Readiness.HTTP(port: 8080))))
        #expect(
            try read([
                "http": "80/a/b?c=d", "http.headers": #"["Host: shop.example","X-A:"]"#, "http.status": "200-299,401",
            ])
                == Readiness(
                    .http(
                        Readiness.HTTP(
                            port: 80, path: "/a/b?c=d", headers: ["Host": "shop.example", "X-A": ""],
                            statuses: [200...299, 401...401]))))
        #expect(try read(["exec": "test -e /ready"]) == Readiness(.command(["CMD-SHELL", "test -e /ready"])))
        #expect(try read(["exec": "[ -e /ready ]"]) == Readiness(.command(["CMD-SHELL", "[ -e /ready ]"])))
        #expect(try read(["exec": #"["/probe", "a b"]"#]) == Readiness(.command(["CMD", "/probe", "a b"])))
    }

    @Test(
        arguments: [
            (
                ["interval": "5s"],
                "one of the labels swarm.readiness.http, swarm.readiness.tcp, swarm.readiness.exec is missing"
            ),
            (
                ["tcp": "1", "exec": "a"],
                "one of the labels swarm.readiness.http, swarm.readiness.tcp, swarm.readiness.exec is enough"
            ),
            (["udp": "1"], "the label swarm.readiness.udp is not one of "),
            (["tcp": "0"], "the label swarm.readiness.tcp: \"0\" is not a port"),
            (
                ["tcp": "1", "http.status": "200"],
                "the label swarm.readiness.http.status: it goes with swarm.readiness.http alone"
            ),
            (["http": "/ready"], "the label swarm.readiness.http: \"/ready\" is not PORT/PATH"),
            (["http": "80/a b"], "the label swarm.readiness.http: the path /a b has a character"),
            (
                ["http": "80", "http.headers": "Host"],
                "the label swarm.readiness.http.headers: \"Host\" is not a header"
            ),
            (["http": "80", "http.headers": "A: b\r\nC: d"], "the label swarm.readiness.http.headers: "),
            (
                ["http": "80", "http.status": "399-200"],
                "the label swarm.readiness.http.status: \"399-200\" is not an HTTP status"
            ),
            (["exec": " "], "the label swarm.readiness.exec: it is empty"),
            (
                ["tcp": "1", "interval": "1ms"],
                "the label swarm.readiness.interval: \"1ms\" is not a duration from 0.1 seconds on"
            ),
            (["tcp": "1", "retries": "0"], "the label swarm.readiness.retries: \"0\" is not a number above 0"),
        ] as [([String: String], String)])
    func invalidLabelsAreRejectedWithTheReason(labels: [String: String], message: String) {
        let failure = #expect(throws: Failure.self) { try read(labels) }
        #expect(failure?.message.hasPrefix(message) == true, "\(failure?.message ?? "")")
    }

    @Test(arguments: 0..<10 as Range<UInt64>) func listsOfTextsComeBackEqual(seed: UInt64) {
        var made = RandomObjects(seed: seed)
        for _ in 0..<200 {
            let texts = made.texts()
            #expect(TextList.read(TextList.text(of: texts)) == texts)
        }
    }

    @Test func listsAreParsedAsJSONStringArrays() {
        #expect(TextList.read(#" [ "caf\u00e9" , "\ud83d\udc0b\n\/" ] "#) == ["café", "🐋\n/"])
        #expect(TextList.read("[]") == [])
        for text in ["", "a", "[", "[1]", #"["a",]"#, #"["a"] b"#, #"["a"#, #"["\ud83d"]"#, #"["\x"]"#] {
            #expect(TextList.read(text) == nil, "\(text)")
        }
    }
}
