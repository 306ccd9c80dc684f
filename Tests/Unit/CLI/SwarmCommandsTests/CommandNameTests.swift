import ArgumentParser
import ClusterModel
import ClusterState
import DockerSchema
import EngineFakes
import Testing

@testable import CommandSupport
@testable import Operations
@testable import RootCommand
@testable import StackClient
@testable import SwarmClient
@testable import SwarmCommands

/// Docker's spellings of commands, and typos.
@Suite struct CommandNameTests {
    private let swarmctl = CommandLineTool.swarmctl

    @Test(arguments: [
        ("swarm init --autolock", "init --autolock"), ("swarm join-token -q worker", "token -q worker"),
        ("swarm join --token T 192.0.2.1:2377", "join --manager 192.0.2.1:2377 T"),
        ("service list -q", "service ls -q"),
        ("stack up -c compose.yml shop", "stack deploy -c compose.yml shop"), ("volume remove data", "volume rm data"),
        // The container program's arguments stay unchanged.
        ("exec web list", "exec web list"),
    ])
    func dockersSpellingsWork(given: String, placed: String) throws {
        let arguments = given.split(separator: " ").map(String.init)
        #expect(try Swarmctl.placed(arguments).joined(separator: " ") == placed)
    }

    @Test(arguments: [
        ("serivce ls", "unknown command `swarmctl serivce`: did you mean `swarmctl service`?"),
        ("service lst", "unknown command `swarmctl service lst`: did you mean `swarmctl service ls`?"),
        ("scale web=2", "unknown command `swarmctl scale`: did you mean `swarmctl service scale`?"),
        ("compose up", "unknown command `swarmctl compose`: did you mean `swarmctl migrate compose`?"),
        ("up -d", "unknown command `swarmctl up`: did you mean `swarmctl stack deploy`?"),
        (
            "stack restoree shop",
            "unknown command `swarmctl stack restoree`: `swarmctl stack --help` lists all commands"
        ),
        ("stack restrat shop", "unknown command `swarmctl stack restrat`: did you mean `swarmctl stack restart`?"),
        ("volume rn data", "unknown command `swarmctl volume rn`: `swarmctl volume --help` lists all commands"),
        (
            "update shop",
            "`swarmctl update` changes the cluster's settings: did you mean `swarmctl stack update shop` or "
                + "`swarmctl service update shop`?"
        ),
        ("kubectl get", "unknown command `swarmctl kubectl`: `swarmctl help --all` lists all commands"),
    ])
    func anUnknownCommandGetsASuggestion(given: String, fault: String) {
        let arguments = given.split(separator: " ").map(String.init)
        let error = #expect(throws: ValidationError.self) { try Swarmctl.placed(arguments) }
        #expect(error?.message == fault)
    }

    @Test func updateSuggestsItsOwnSpellingOfACreateOption() async throws {
        try await FakeEngine.serve { engine in
            let output = try await swarmctl("service", "update", "--env", "V=1", "web", on: engine)
            #expect(output.status == 64 && output.stderr.contains("use --env-add"), "\(output)")
        }
    }

    /// An abstract is a phrase, as in Docker's help. Users copy examples as printed, so they must not wrap.
    @Test func eachCommandHasAnExample() {
        func faults(_ commands: [any ParsableCommand.Type], in place: String) -> [String] {
            commands.filter { $0.configuration.shouldDisplay }.flatMap { command -> [String] in
                let name = "\(place) \(command._commandName)"
                let configuration = command.configuration
                let lines = configuration.discussion.split(separator: "\n")
                var found = lines.filter { $0.hasPrefix("  ") && $0.count >= 80 }.map { "\(name): too long: \($0)" }
                if configuration.abstract.hasSuffix(".") { found.append("\(name): a full stop") }
                if configuration.subcommands.isEmpty, !configuration.discussion.contains("EXAMPLE") {
                    found.append("\(name): no example")
                }
                return found + faults(configuration.subcommands, in: name)
            }
        }
        #expect(faults(Swarmctl.subcommands, in: "swarmctl") == [])
    }

    // MARK: Removal options

    private func changed(_ arguments: String...) throws -> Docker.ServiceSpec {
        var spec = Docker.ServiceSpec(Name: "web")
        spec.Labels = ["team": "shop"]
        spec.TaskTemplate = Docker.TaskSpec()
        spec.TaskTemplate?.ContainerSpec = Docker.ContainerSpec()
        spec.TaskTemplate?.ContainerSpec?.Env = ["A=1", "B=2"]
        spec.TaskTemplate?.ContainerSpec?.Secrets = [try FileFlag.secret("key")]
        let ports = try ["80", "8443:443"].flatMap(PortFlag.parse)
        spec.EndpointSpec = Docker.EndpointSpec(Ports: ports)
        var published = ports
        published[0].PublishedPort = 30_000
        return try ServiceUpdate.parse(arguments + ["web"]).changed(
            spec, networks: [:], environment: [:], published: published)
    }

    @Test(arguments: [
        ("--env-rm", "C", "--env-rm C: not found in the service, which has: A, B"),
        ("--secret-rm", "nope", "--secret-rm nope: not found in the service, which has: key"),
        ("--label-rm", "x", "--label-rm x: not found in the service, which has: team"),
        ("--mount-rm", "/data", "--mount-rm /data: not found in the service, which has: none"),
        (
            "--publish-rm", "81",
            "--publish-rm 81: the service does not publish this port; its ports: *:30000->80/tcp, *:8443->443/tcp"
        ),
    ])
    func removingAnEntryTheServiceLacksIsAnError(option: String, value: String, fault: String) {
        let failure = #expect(throws: CommandFailure.self) { try changed(option, value) }
        #expect(failure?.message == fault)
    }

    @Test func aPortIsRemovedByItsTargetOrPublishedNumber() throws {
        func left(_ port: String) throws -> [UInt16?]? {
            try changed("--publish-rm", port).EndpointSpec?.Ports?.map(\.TargetPort)
        }
        for port in ["80", "30000"] { #expect(try left(port) == [443]) }
        for port in ["443/tcp", "8443"] { #expect(try left(port) == [80]) }
    }

    @Test func onlyMatchingPortsAreRemovedOrReplaced() throws {
        func left(_ arguments: String...) throws -> [UInt16?]? {
            var spec = Docker.ServiceSpec(Name: "web")
            let ports = ["8331:80", "8332:80", "53:53/udp", "127.0.0.1:90:90", "127.0.0.2:90:90"]
            spec.EndpointSpec = Docker.EndpointSpec(Ports: try ports.flatMap(PortFlag.parse))
            return try ServiceUpdate.parse(arguments + ["web"]).changed(spec, networks: [:], environment: [:])
                .EndpointSpec?.Ports?.map(\.PublishedPort)
        }
        for port in ["8331:80", "8331", "published=8331,target=80"] {
            #expect(try left("--publish-rm", port) == [8332, 53, 90, 90], "\(port)")
        }
        #expect(try left("--publish-rm", "80") == [53, 90, 90])
        #expect(try left("--publish-rm", "127.0.0.1:90:90") == [8331, 8332, 53, 90])
        #expect(try left("--publish-rm", "90:90") == [8331, 8332, 53])
        for port in ["8331:81", "8333:80", "53:53"] {
            #expect(throws: CommandFailure.self, "\(port)") { try left("--publish-rm", port) }
        }
        // An added port replaces the one published at the same address.
        #expect(try left("--publish-add", "127.0.0.2:90:91") == [8331, 8332, 53, 90, 90])
        #expect(try left("--publish-add", "90:91") == [8331, 8332, 53, 90])
    }

    @Test func promotingAManagerReportsThatItAlreadyIsOne() async throws {
        try await FakeEngine.serve { engine in
            let promoted = try await swarmctl("node", "promote", "n1", on: engine)
            #expect(promoted.stdout == "Node n1 is already a manager.\n")
        }
    }

    // MARK: Concurrent writers

    /// R36: the command reapplies its change to the current service, and other clients' changes are kept.
    @Test func r36AnUpdateIsRetriedAfterAVersionConflict() async throws {
        try await FakeEngine.serve { engine in
            _ = try await swarmctl("service", "create", "-d", "--name", "web", "web:1", on: engine)
            await engine.cluster.contend(times: 3)
            let scaled = try await swarmctl("service", "scale", "web=5", on: engine)
            #expect(scaled.status == 0, "\(scaled)")
            await engine.cluster.contend(times: 3)
            let updated = try await swarmctl("service", "update", "--env-add", "A=1", "web", on: engine)
            #expect(updated.status == 0, "\(updated)")
            let spec = try #require(try await engine.cluster.tables().service(named: "web")).spec
            #expect(spec.mode == .replicated(5) && spec.task.container.environment == ["A=1"])
            #expect(spec.labels["rival"] == "1")
            // Under endless contention, the command finally reports the conflict.
            await engine.cluster.contend(times: 1_000)
            let refused = try await swarmctl("service", "scale", "web=6", on: engine)
            #expect(refused.status == 1 && refused.stderr.contains("update out of sequence"), "\(refused)")
        }
    }

    // MARK: Tables

    /// Names and states matter most to users.
    @Test func narrowTablesKeepNameAndState() throws {
        let image = "registry.example/shop/nginx:1.29"
        let listing = Listing(
            columns: [
                ("ID", "ID"), ("NAME", "Name"), ("IMAGE", "Image"), ("CURRENT STATE", "CurrentState"),
                ("PORTS", "Ports"),
            ],
            rows: [
                ["ID": "0123456789ab", "Name": "shop_nginx.1", "Image": image, "CurrentState": "Running 2 minutes ago"]
            ])
        let options = try OutputOptions.with()
        let narrow = try listing.lines(options, width: 60)
        #expect(narrow.allSatisfy { $0.count <= 60 } && narrow[0].hasPrefix("NAME ") && !narrow[0].contains("PORTS"))
        #expect(narrow[1] == "shop_nginx.1   nginx:1.29   Running 2 min ago")
        #expect(try listing.lines(options, width: 100).first?.hasPrefix("ID ") == true)
        #expect(try listing.lines(options, width: nil).first?.hasSuffix("PORTS") == true)
    }

    /// Without a terminal, two services that wait for each other would fill a log.
    @Test func progressIsLoggedOnce() {
        var printer = ProgressPrinter(isQuiet: false)
        let lines = ["a: 0/1", "b: 0/1", "a: 0/1", "b: 0/1", "b: 1/1"]
        #expect(lines.filter { printer.isNew($0, onTerminal: false) } == ["a: 0/1", "b: 0/1", "b: 1/1"])
        #expect(lines.filter { printer.isNew($0, onTerminal: true) } == lines)
    }

    /// The reason why a task does not run must be readable at any terminal width.
    @Test func anErrorIsNeverCut() throws {
        let error = String(repeating: "manifest unknown ", count: 5)
        let listing = Listing(
            columns: [("NAME", "Name"), ("ERROR", "Error"), ("PORTS", "Ports")],
            rows: [
                ["Name": "web.1", "Error": error, "Ports": "*:80"], ["Name": "web.2", "Error": "", "Ports": "*:80"],
            ],
            whole: "Error")
        let options = try OutputOptions.with()
        #expect(
            try listing.lines(options, width: 40) == [
                "NAME    PORTS", "web.1   *:80", "    " + error, "web.2   *:80",
            ])
        #expect(try listing.lines(options, width: 120).first?.hasPrefix("NAME    ERROR") == true)
        // Without a terminal, the whole error is on the task's line, for scripts.
        #expect(
            try listing.lines(options, width: nil) == [
                "NAME    PORTS   ERROR", "web.1   *:80    " + error.trimmingSuffix(while: { $0 == " " }),
                "web.2   *:80",
            ])
    }
}

extension String {
    fileprivate func trimmingSuffix(while isDropped: (Character) -> Bool) -> String {
        var text = self
        while let last = text.last, isDropped(last) { text.removeLast() }
        return text
    }
}
