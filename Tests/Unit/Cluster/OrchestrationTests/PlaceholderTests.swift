import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration

/// Docker's placeholders in a service's hostname, environment and mounts.
@Suite struct PlaceholderTests {
    private func fault(
        _ existing: Service? = nil, labels: [String: String] = [:], _ change: (inout ContainerSpec) -> Void
    ) throws -> String {
        let tables = try World().tables
        var spec = existing?.spec ?? ServiceSpec(name: "new", task: TaskSpec(container: ContainerSpec(image: "a")))
        spec.labels = labels
        change(&spec.task.container)
        do throws(Failure) {
            try ServiceValidation.validate(spec, existing: existing, in: tables)
            return ""
        } catch { return error.message }
    }

    @Test(arguments: [
        ("{{.Node.Hostnam}}", "{{.Node.Hostnam}} is no placeholder: there are .Service.ID,"),
        ("a {{ .Task.Slot }} {{- .Task.Slott}}", "{{- .Task.Slott}} is no placeholder"),
        ("{{Task.Slot}}", "{{Task.Slot}} is no placeholder"),
        ("{{.Task.Slot-}}", "{{.Task.Slot-}} is no placeholder"),
        ("{{-.Task.Slot}}", "{{-.Task.Slot}} is no placeholder"),
        ("{{.Task.Slot}-{{.Node.ID}}", "{{.Task.Slot}-{{.Node.ID}} is no placeholder"),
        ("{{.Service.Labels.zone}}", #"index .Service.Labels "NAME""#),
        ("{{index .Service.Labels 'zone'}}", "{{index .Service.Labels 'zone'}} is no placeholder"),
        (#"{{index .Service.Label "zone"}}"#, #"{{index .Service.Label "zone"}} is no placeholder"#),
        ("{{.Node.ID}}{{ .Task.Slot", "{{.Task.Slot has no }}"), ("{{.Task.Slot}", "{{.Task.Slot has no }}"),
    ])
    func aMalformedPlaceholderIsRejected(text: String, part: String) throws {
        let refusal = try fault { $0.environment = ["A=\(text)"] }
        #expect(refusal.hasPrefix("ContainerSpec: ") && refusal.contains(part), "\(refusal)")
        #expect(try fault { $0.hostname = text } == refusal)
        let definition = VolumeDefinition(options: ["device": text])
        let mount = Mount(source: .volume(name: "a", copiesImageContent: true, definition: definition), target: "/a")
        #expect(try fault { $0.mounts = [mount] } == refusal)
    }

    /// Older versions accepted any text, and passed unknown placeholders on to the program.
    @Test(arguments: [
        "{{.Service.ID}}{{.Node.Platform.OS}}{{ . Node . ID }}", #"{{index .Service.Labels "zone"}}"#,
        "{{.Service.Labels}}", #"{{"{{"}}.Node.Hostnam}}"#, #"{{.Node.Hostname | printf "%q"}}"#, "{{ .Name }}",
        "{{ node.name }}", "{{", "}}", "{{/* .Node.Hostnam */}}", "{{range nodes}}{{.Node.Address}}{{end}}",
    ])
    func otherTemplatesAreAccepted(text: String) throws { #expect(try fault { $0.environment = ["A=\(text)"] } == "") }

    @Test func anAlreadyStoredInvalidPlaceholderIsAccepted() throws {
        var world = try World()
        let stored = try world.service("old") { $0.task.container.environment = ["A={{.Node.Hostnam}}"] }
        #expect(try fault(stored) { $0.environment.append("B={{.Node.ID}}") } == "")
        #expect(try fault(stored) { $0.environment.append("B={{.Node.Hostnam}}") }.contains("is no placeholder"))
    }

    @Test func aTaskHasTheLabelsThatItsServiceHadWhenItWasMade() throws {
        var world = try World(nodes: 1)
        let node = try #require(world.tables.nodes.sorted.first)
        func environment(_ task: ClusterTask) -> [String] {
            task.spec.container.environment.map { task.expanded($0, on: NodeNames(node.id, node.description)) }
        }
        let texts = [
            #"A={{index .Service.Labels "zone"}}"#, "B={{ index .Service.Labels `none` -}} .", "C={{.Task.Slot}}",
        ]
        let service = try world.service {
            $0.labels = ["zone": #"a\"{{.Task.Slot}}"#]
            $0.task.container.environment = texts
        }
        let first = try world.task(of: service, on: node.id, .running)
        #expect(environment(first) == [#"A=a\"{{.Task.Slot}}"#, "B=.", "C=1"])
        try world.update(service) { $0.labels["zone"] = "b" }
        let changed = try world.stored(service)
        #expect(!changed.isOutdated(first, on: node) && changed.spec.task.container.environment == texts)
        let second = try world.task(of: changed, slot: 2, on: node.id, .running)
        #expect(environment(second) == ["A=b", "B=.", "C=2"])
        #expect(second.spec.container.environment.first == "A=b", "nodes of versions before read it, too")
    }

    /// The same as for a service without label placeholders.
    @Test func anotherPlacementThatItsNodeSatisfiesReplacesNoTask() throws {
        var world = try World(nodes: 1)
        let node = try #require(world.tables.nodes.sorted.first)
        let service = try world.service {
            $0.labels = ["zone": "a"]
            $0.task.container.hostname = #"{{index .Service.Labels "zone"}}"#
        }
        let task = try world.task(of: service, on: node.id, .running)
        try world.update(service) { $0.task.placement.spread = ["node.id"] }
        let changed = try world.stored(service)
        #expect(changed.taskVersion != task.serviceVersion && !changed.isOutdated(task, on: node))
        // Older managers stored the text unexpanded.
        var earlier = task
        earlier.spec = service.spec.task
        #expect(!changed.isOutdated(earlier, on: node))
        earlier.spec.container.hostname = "b"
        #expect(changed.isOutdated(earlier, on: node))
    }

    @Test func theSpecSizeLimitCountsEveryLabelExpansion() throws {
        let labels = ["long": String(repeating: "x", count: 1 << 10)]
        func refusal(asking count: Int) throws -> String {
            let text = String(repeating: #"{{index .Service.Labels "long"}}"#, count: count)
            return try fault(labels: labels) { $0.environment = ["A=" + text] }
        }
        #expect(try refusal(asking: 10) == "")
        #expect(try refusal(asking: 1_000).contains("with the labels that its texts ask for"))
    }
}
