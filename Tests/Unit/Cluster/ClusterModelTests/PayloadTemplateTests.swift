import ClusterModel
import Primitives
import SettingParsers
import Testing

/// Placeholders in a task's spec, which its node expands.
@Suite struct PayloadTemplateTests {
    private let node = NodeNames(
        NodeID(value: 9), NodeDescription(hostname: "n1", architecture: "aarch64", resources: Resources()))

    private var task: ClusterTask {
        var container = ContainerSpec(image: "a")
        container.labels = [ClusterTask.stackLabel: "shop"]
        container.environment = ["ZONE=eu", "WHERE={{.Node.Hostname}}"]
        container.secrets = [FileReference(id: SecretID(value: 1), name: "key-v2", target: "key")]
        container.configs = [FileReference(id: ConfigID(value: 2), name: "other", target: "/etc/other")]
        return ClusterTask(
            id: TaskID(value: 5), serviceID: ServiceID(value: 6), slot: 3, name: "shop_web.3.5",
            serviceName: "shop_web", serviceVersion: 0, spec: TaskSpec(container: container))
    }

    private func filled(_ text: String) throws -> String {
        let template = PayloadTemplate(
            task.spec.container, secrets: [Secret(id: SecretID(value: 1), name: "key-v2", data: Array("s3".utf8))],
            configs: [Config(id: ConfigID(value: 2), name: "other", data: Array("{{c}}".utf8))]
        ) { task.expanded($0, on: node) }
        return String(decoding: try template.filled(Array(text.utf8), of: "config a"), as: UTF8.self)
    }

    @Test(arguments: [
        ("plain } {", "plain } {"), ("a{{.Service.Name}}b{{ .Task.Slot }}", "ashop_webb3"),
        (#"{{env "ZONE"}} {{ env "WHERE" }} {{env "NONE"}}."#, "eu n1 ."), (#"{{secret "key"}}"#, "s3"),
        (#"{{config "etc/other"}}{{config `/etc/other`}}"#, "{{c}}{{c}}"),
        (#"{{"{{"}} $x {{"}}"}} {{ "a\"b\n" }}"#, "{{ $x }} a\"b\n"),
        ("a {{- /* word */ -}} b", "ab"), (#"{{index .Service.Labels "com.docker.stack.namespace"}}"#, "shop"),
    ])
    func placeholdersAreFilledIn(text: String, expected: String) throws { #expect(try filled(text) == expected) }

    @Test(arguments: [
        ("{{.Node.Platform.OS}}/{{ .Node.Platform.Architecture }}", "linux/aarch64"),
        ("a {{- .Task.Slot -}} b {{.Task.Slot }}", "a3b 3"), (#"{{"{{"}}.Task.Slot}} {{`"`}}"#, #"{{.Task.Slot}} ""#),
        // Unknown placeholders may be meant for the program, and stay unchanged.
        ("{{.Name}} {{- upper .Node.ID -}} {{.Task.Slot", "{{.Name}} {{- upper .Node.ID -}} {{.Task.Slot"),
    ])
    func placeholdersInATaskSpecAreExpanded(text: String, expected: String) {
        #expect(task.expanded(text, on: node) == expected)
    }

    @Test(arguments: [
        ("{{range .Tasks}}", "{{range .Tasks}}"), (#"{{secret "none"}}"#, "names the secret none"),
        ("{{.Service.Name", "not closed"), (#"{{env "A" "B"}}"#, "only fields"), (#"{{"a}}"#, "not closed"),
        ("{{.Service.Size}}", "{{.Service.Size}}"),
    ])
    func anInvalidTemplateIsRejectedWithTheReason(text: String, part: String) {
        let failure = #expect(throws: Failure.self) { try filled(text) }
        #expect(failure?.message.contains("config a is a template") == true)
        #expect(failure?.message.contains(part) == true, "\(failure?.message ?? "")")
    }

    @Test func aContainerIsShownWithTheValuesOfItsPlaceholders() {
        var task = task
        task.spec.container.hostname = "web-{{.Task.Slot}}"
        let shown = task.withoutPlaceholders(on: node).spec.container
        #expect(shown.environment == ["ZONE=eu", "WHERE=n1"])
        #expect(shown.hostname == "web-3")
    }

    @Test func eachTaskMayHaveAVolumeOfItsOwn() {
        var task = task
        let definition = VolumeDefinition(options: ["device": ":/export/{{.Task.Slot}}"], labels: ["a": "b"])
        task.spec.container.mounts = [
            Mount(
                source: .volume(name: "data-{{.Task.Slot}}", copiesImageContent: true, definition: definition),
                target: "/a"),
            Mount(
                source: .bind(path: "/srv/{{.Node.Hostname}}", propagation: .rslave, createsSource: true), target: "/b"),
        ]
        let mounts = task.withOwnMounts(on: node).spec.container.mounts
        let filled = VolumeDefinition(options: ["device": ":/export/3"], labels: ["a": "b"])
        #expect(
            mounts == [
                Mount(source: .volume(name: "data-3", copiesImageContent: true, definition: filled), target: "/a"),
                Mount(source: .bind(path: "/srv/n1", propagation: .rslave, createsSource: true), target: "/b"),
            ])
    }

    /// Nodes may share directories, so each task needs its own name. Services created by older versions keep their
    /// names.
    @Test func inAGlobalServiceTheSlotIsTheNode() {
        var task = task
        (task.slot, task.nodeID) = (0, node.id)
        #expect(task.expanded("data-{{.Task.Slot}}", on: node) == "data-0")
        task.spec.namesSlotsAfterNodes = true
        #expect(task.expanded("data-{{.Task.Slot}}", on: node) == "data-\(node.id)")
        (task.slot, task.isOfJob) = (1, true)
        #expect(task.expanded("data-{{.Task.Slot}}", on: node) == "data-0", "the first of a job's tasks")
    }

    @Test func hostGatewayIsReplacedByTheNodesAddress() {
        var container = ContainerSpec(image: "a")
        container.hosts = ["host-gateway up", "10.0.0.1 host-gateway", "host-gateways b"]
        #expect(
            container.withHostGateway("1.2.3.4").hosts == ["1.2.3.4 up", "10.0.0.1 host-gateway", "host-gateways b"])
    }

    @Test func aGenericResourceNamedByADevicePathGrantsThatDevice() {
        let named = GenericResource(kind: "gpu", amount: .named(["/dev/dri/renderD128", "GPU-5e1f"]))
        #expect(named.devices == [HostDevice(path: "/dev/dri/renderD128", target: "/dev/dri/renderD128")])
        #expect(GenericResource(kind: "gpu", amount: .count(2)).devices.isEmpty)
    }
}
