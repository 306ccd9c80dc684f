import ClusterModel
import Compose
import Testing

/// Services as Kubernetes manifests. `StackExportTests` has networks, secrets, configs and the wording of notes.
@Suite struct KubernetesTests {
    private func export(_ text: String) throws -> KubernetesExport {
        let specs = try load(text).services.map { service in
            var spec = service.spec
            spec.task.httpPorts = try HTTPRoute.all(in: spec.labels).map(\.port)
            return spec
        }
        return KubernetesExport(stack: "app", services: specs, in: KubernetesExport.Surroundings())
    }

    private func kinds(_ export: KubernetesExport) -> [String] {
        export.text.split(separator: "\n").filter { $0.hasPrefix("kind: ") }.map { String($0.dropFirst(6)) }
    }

    private func lines(_ export: KubernetesExport) -> [String] {
        export.text.split(separator: "\n").map { String($0.drop { $0 == " " || $0 == "-" }) }
    }

    @Test(arguments: [
        ("ports: ['8080:80']", "Deployment Service Service"),
        ("volumes: ['data:/data']", "PersistentVolumeClaim StatefulSet Service"),
        ("volumes: ['data:/data:ro']", "PersistentVolumeClaim Deployment Service"),
        ("volumes: ['slot:/data']", "StatefulSet Service"),
        ("volumes: ['data:/data']\ndeploy: {mode: global}", "DaemonSet Service"),
        ("deploy: {mode: replicated-job}", "Job"), ("x-schedule: '@daily'", "CronJob"),
        ("deploy: {labels: {swarm.http: a.example.com, swarm.http.port: 80}}", "Deployment Service Service Ingress"),
    ])
    func `A service becomes the objects that fit it, and nothing remains`(settings: String, expected: String) throws {
        let export = try export(webFile(settings) + "volumes: {data: {}, slot: {name: 'data-{{.Task.Slot}}'}}")
        #expect(kinds(export).joined(separator: " ") == expected)
        #expect(export.remainders.map(\.spec) == [KubernetesExport.converted])
    }

    @Test func `Exactly the settings that were not written remain`() throws {
        let settings = """
            user: www
            init: true
            read_only: true
            deploy:
              labels: {team: shop, swarm.future: "1"}
              placement: {constraints: [node.role == manager, node.labels.zone == a]}
            """
        let export = try export(webFile(settings))
        var expected = KubernetesExport.converted
        expected.task.container.user = "www"
        expected.task.container.initProcess = true
        expected.task.placement.constraints = [Constraint(key: .role, .equal("manager"))]
        expected.labels = ["swarm.future": "1"]
        #expect(export.remainders.map(\.spec) == [expected])
        for line in ["readOnlyRootFilesystem: true", "team: shop", "key: zone"] {
            #expect(lines(export).contains(line))
        }
    }

    @Test(arguments: [
        ("environment: {A: 'y'}", #"value: "y""#), ("environment: {A: '007'}", #"value: "007""#),
        ("environment: {A: '$$(B) $$$$'}", #"value: "$$(B) $$$$""#), ("environment: {A: '$$B'}", #"value: "$B""#),
        ("environment: {A: '{{.Node.Hostname}}'}", "fieldPath: spec.nodeName"),
        ("x-schedule: '0 3 * * 5-7'", #"schedule: "0 3 * * 5,6,0""#),
        ("x-schedule: '0 3 ? March Friday-Sunday'", #"schedule: "0 3 ? mar 5,6,0""#),
        ("deploy: {resources: {limits: {memory: 64M}}}", #"memory: "0""#),
    ])
    func `Values keep their meaning`(settings: String, line: String) throws {
        #expect(lines(try export(webFile(settings))).contains(line))
    }

    @Test func `The hosts of one address share an entry`() throws {
        let lines = lines(try export(webFile("extra_hosts: ['a:10.0.0.1', 'b:10.0.0.1']")))
        #expect(
            lines.drop { $0 != "hostAliases:" }.dropFirst().prefix(4) == [#"ip: "10.0.0.1""#, "hostnames:", "a", "b"])
    }

    @Test func `A changed name takes no other service's`() throws {
        let export = try export("services: {My_db: {image: a}, my-db: {image: a}}")
        #expect(
            export.notes.filter { $0.hasPrefix("service") } == [
                "service app_My_db: its name becomes my-db-2, also for its clients"
            ])
    }

    @Test func `Nothing that is protected here is opened there`() throws {
        let settings = """
            deploy:
              labels:
                swarm.http: a.example.com
                swarm.http.port: 80
                swarm.http.2: a.example.com
                swarm.http.2.port: 80
                swarm.http.2.path: /admin
                swarm.http.2.auth: users
            """
        var spec = try web(settings).spec
        spec.task.httpPorts = try HTTPRoute.all(in: spec.labels).map(\.port)
        var port = PortConfig(targetPort: 80)
        (port.publishedPort, port.hostAddress) = (8080, "127.0.0.1")
        spec.ports = [port]
        let export = KubernetesExport(stack: "app", services: [spec], in: KubernetesExport.Surroundings())
        #expect(kinds(export) == ["Deployment", "Service"])
        #expect(export.remainders.first?.spec.ports == [port])
        #expect(export.notes.filter { $0.contains("without its login") }.count == 2)
    }

    @Test func `A wildcard does not open a protected host below it`() throws {
        let settings = """
            deploy:
              labels:
                swarm.http: "*.example.com"
                swarm.http.port: 80
                swarm.http.2: admin.example.com
                swarm.http.2.port: 80
                swarm.http.2.auth: users
            """
        var spec = try web(settings).spec
        spec.task.httpPorts = try HTTPRoute.all(in: spec.labels).map(\.port)
        let export = KubernetesExport(stack: "app", services: [spec], in: KubernetesExport.Surroundings())
        #expect(kinds(export) == ["Deployment", "Service"])
        #expect(export.notes.filter { $0.contains("without its login") }.count == 2)
    }
}
