import LaunchProtocol
import Primitives
import TestSupport
import Testing

@testable import DeviceInterface

@Suite struct DeviceCatalogTests {
    @Test func commonEditsComeOnceAndBeforeThoseOfEachDevice() throws {
        let catalog = Samples.catalog([Samples.nvidia])
        #expect(catalog.faults.isEmpty)
        #expect(catalog.names == ["nvidia.com/gpu=0", "nvidia.com/gpu=1:0", "nvidia.com/gpu=all"])
        let edits = try catalog.edits(for: ["nvidia.com/gpu=1:0", "nvidia.com/gpu=0", "nvidia.com/gpu=all"])
        #expect(
            edits.environment(over: ["NVIDIA_VISIBLE_DEVICES=all", "A=b"]) == ["NVIDIA_VISIBLE_DEVICES=part", "A=b"])
        #expect(edits.nodes.map(\.path) == ["/dev/nvidia1", "/dev/nvidia0"])
        #expect(edits.nodes.last?.mode == 0o666)
        #expect(edits.groups == [44])
        #expect(edits.mounts.map(\.restrictions) == [[.noSetUserID, .noDevices]])
        #expect(edits.hooks.map(\.place) == [.node, .container])
        #expect(edits.hooks.map(\.timeoutSeconds) == [5, 30])
        #expect(edits.hooks.map(\.environment) == [["NVIDIA_CTK_DEBUG=false"], []])
        #expect(throws: Failure.self) { try catalog.edits(for: ["nvidia.com/gpu=2"]) }
    }

    @Test func jsonIsRead() throws {
        let text = """
            {
            \t"cdiVersion":"0.5.0", "kind":"amd.com\\/gpu",
            \t"devices":[{"name":"0","containerEdits":{"env":["A=\\u0062"],"hooks":null}}],"containerEdits":{}
            }
            """
        #expect(try Samples.catalog([text]).edits(for: ["amd.com/gpu=0"]).environment == ["A=b"])
    }

    @Test func theLaterFolderWinsAndANameThatAFolderHasTwiceIsUnusable() throws {
        let old = Samples.file("env: [V=old]")
        let new = Samples.file("env: [V=new]")
        #expect(try Samples.catalog([old], [new]).edits(for: ["example.com/card=a"]).environment == ["V=new"])
        #expect(Samples.catalog([old, old], [new]).names.count == 2)
        let doubled = Samples.catalog([old], [new, new, Samples.nvidia])
        #expect(doubled.names.count == 3)
        #expect(doubled.faults == [.init(path: "/1/1", reason: "example.com/card=a: it is also in /1/0")])
    }

    @Test(arguments: [
        ("intelRdt: {closID: x}", "the key intelRdt is not supported"),
        ("netDevices: []", "the key netDevices is not supported"),
        ("additionalGIDs: [1]", "the key additionalGIDs is not supported"),
        ("additionalGids: [4294967295]", "an item of additionalGids must be a number from 0 to 2147483647"),
        ("env: [A]", "an item of env must be NAME=VALUE"),
        ("env: A=b", "env must be a list"),
        ("deviceNodes: [{path: dev/a}]", "path must be a full path below /"),
        ("deviceNodes: [{path: /dev/a, type: p}]", "type must be c or b"),
        ("deviceNodes: [{path: /dev/a, permissions: x}]", "permissions other than r, w and m, or none"),
        ("deviceCgroupRules: [{type: c, major: 1}]", "needs the key minor"),
        ("deviceCgroupRules: [{type: c, major: -1, minor: 0}]", "major must be a number from 1 to 2147483647"),
        ("mounts: [{hostPath: /a, containerPath: /a, type: tmpfs}]", "the only type that is supported"),
        ("mounts: [{hostPath: /a, containerPath: /a, options: [idmap]}]", "option idmap, which is not supported"),
        ("mounts: [{hostPath: /a, containerPath: /proc/a}]", "/proc/a, which is the runtime's own"),
        ("hooks: [{hookName: poststop, path: /a}]", "must be createContainer, createRuntime or prestart"),
        ("hooks: [{hookName: prestart, path: /a, timeout: 0}]", "timeout must be a number from 1 to 3600"),
    ])
    func aDeviceWithAnUnsupportedEditIsRefusedAlone(edits: String, reason: String) throws {
        let catalog = Samples.catalog([Samples.file(edits)])
        #expect(catalog.names == ["example.com/card=b"])
        let fault = try #require(catalog.faults.first)
        #expect(fault.reason.hasPrefix("example.com/card=a: line 1: ") && fault.reason.hasSuffix(reason))
    }

    @Test(arguments: [
        ("", "it is empty"),
        ("a: [", "line 2: did not find expected node content"),
        ("{cdiVersion: 1.3.0, new: 1}", "line 1: cdiVersion is 1.3.0, and swarmd reads 0.3.0 to 1.2.0"),
        ("{cdiVersion: 0.5.0, kind: gpu}", "line 1: kind must be VENDOR/CLASS, such as nvidia.com/gpu"),
        ("{cdiVersion: 0.5.0, kind: a/b}", "it has no devices"),
        ("{cdiVersion: 0.5.0, kind: a/b, containerEdits: {x: 1}}", "line 1: the key x is not supported"),
    ])
    func aBrokenFileIsNamedAndLeavesTheOthersUsable(text: String, reason: String) {
        let catalog = Samples.catalog([text, Samples.nvidia])
        #expect(catalog.faults == [.init(path: "/0/0", reason: reason)])
        #expect(catalog.names.count == 3)
    }

    @Test func aliasesAndLevelsAreBounded() {
        func repeated(_ item: String) -> String {
            "[" + Array(repeating: item, count: 100).joined(separator: ",") + "]"
        }
        let wide = "{a: &a \(repeated("x")), b: &b \(repeated("*a")), c: \(repeated("*b"))}"
        for text in [wide, String(repeating: "[", count: 5_000)] {
            #expect(Samples.catalog([text]).faults.map(\.reason) == ["it has more than 100000 values, or 16 levels"])
        }
    }

    @Test func aDamagedFileYieldsAFaultOrSoundEditsAndHarmsNoOtherFile() throws {
        let other = Array(Samples.file("env: [A=b]").utf8)
        var outcomes: Set<Bool> = []
        for seed in UInt64(0)..<300 {
            var random = SeededRandom(seed: seed)
            let catalog = Samples.catalog([[random.damaged(Array(Samples.nvidia.utf8)), other]])
            outcomes.insert(catalog.faults.isEmpty)
            #expect(catalog.faults.allSatisfy { $0.path == "/0/0" }, "seed \(seed)")
            #expect(catalog.names.count > 2 || !catalog.faults.isEmpty, "seed \(seed)")
            #expect(try catalog.edits(for: ["example.com/card=a"]).environment == ["A=b"], "seed \(seed)")
            let edits = try catalog.edits(for: catalog.names)
            let paths = edits.nodes.map(\.path) + edits.mounts.map(\.target) + edits.hooks.map(\.path)
            #expect(paths.allSatisfy { $0.hasPrefix("/") && !$0.utf8.contains(0) }, "seed \(seed)")
        }
        #expect(outcomes == [true, false])
    }
}
