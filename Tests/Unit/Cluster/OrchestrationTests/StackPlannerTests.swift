import ClusterModel
import Deploying
import Primitives
import Testing

@Suite struct StackPlannerTests {
    private func spec(_ name: String, _ image: String = "app:1", port: UInt16? = nil) -> ServiceSpec {
        var spec = ServiceSpec(
            name: name, labels: [ClusterTask.stackLabel: "shop"], task: TaskSpec(container: ContainerSpec(image: image))
        )
        spec.ports = port.map { [PortConfig(targetPort: 80, publishedPort: $0)] } ?? []
        return spec
    }

    private func planner(_ wanted: [WantedService], over present: [ServiceSpec]) -> StackPlanner {
        StackPlanner(stack: "shop", wanted: wanted, present: present.map(PresentService.init))
    }

    private func words(_ steps: [PlannedService]) -> [String] { steps.map { "\($0.action) \($0.name)" } }

    @Test func `A change restarts its dependents in turn, and only changed services run their hooks`() {
        var wanted = [spec("a"), spec("b"), spec("c", "app:2"), spec("d"), spec("e")].map(WantedService.init)
        for (index, name) in ["b", "c"].enumerated() {
            wanted[index].dependencies = [PlannedService.Dependency(name)]
            wanted[index].restartsAfter = [name]
        }
        for index in wanted.indices { wanted[index].procedure.hook = ServiceProcedure.Hook() }
        let planner = planner(wanted, over: ["a", "b", "c", "d"].map { spec($0) })
        #expect(words(planner.steps()) == ["update c", "keep d", "create e", "restart b", "restart a"])
        let plan = planner.plan()
        #expect(plan.services == planner.steps().sorted { $0.name < $1.name })
        #expect(plan.services.filter { $0.hook == nil }.map(\.name) == ["d"])
        #expect(plan.services.map { $0.spec?.task.forceUpdate } == [1, 1, 0, nil, 0])
    }

    @Test func `A pre_start that an older version has ignored waits for the next change of the tasks`() {
        func step(_ change: (inout WantedService) -> Void) -> PlannedService {
            var wanted = WantedService(spec("a"))
            wanted.spec.task.container.startSteps = [ContainerHook(command: ["chown"])]
            change(&wanted)
            return planner([wanted], over: [spec("a")]).steps()[0]
        }
        let unchanged = step { _ in }
        #expect(unchanged.action == .keep && unchanged.notes.count == 1)
        #expect(step { $0.spec.labels["team"] = "b" }.spec?.task.container.startSteps == [])
        #expect(step { $0.spec.task.container.image = "app:2" }.spec?.task.container.startSteps.count == 1)
        let edited = step { $0.procedure.appliesStartSteps = true }
        #expect(edited.spec?.task.container.startSteps.count == 1 && edited.notes.isEmpty)
    }

    @Test(arguments: [
        ("tool:1", false), ("tool:1@sha256:a", false), ("tool:1@sha256:b", true), ("tool:2", true), ("", true),
    ])
    func `A step keeps its digest until another is known`(image: String, isChange: Bool) {
        var former = spec("a")
        former.task.container.startSteps = [ContainerHook(command: ["migrate"])]
        var wanted = WantedService(former)
        former.task.container.startSteps[0].image = "tool:1@sha256:a"
        wanted.spec.task.container.startSteps[0].image = image
        #expect(planner([wanted], over: [former]).steps()[0].action.isChange == isChange)
    }

    @Test func `An unchanged service is written only if it is stuck, unreadable or gets an account`() {
        let specs = ["a", "b", "c", "d"].map { spec($0) }
        var present = specs.map(PresentService.init)
        present[0].isPaused = true
        present[1].isExhausted = true
        present[2].isWhole = false
        present[3].spec.labels[ServiceSpec.folderLabel] = "/elsewhere"
        present[3].spec.task.forceUpdate = 3
        var planner = StackPlanner(stack: "shop", wanted: specs.map(WantedService.init), present: present)
        #expect(words(planner.steps()) == ["update a", "revive b", "update c", "keep d"])
        planner.sendsAccounts = true
        #expect(words(planner.steps()) == ["update a", "resend b", "update c", "resend d"])
    }

    @Test func `A service that has exited with 0 runs again only after a stop, or as a database`() {
        func reason(_ image: String, _ cause: TaskCause? = nil, state: TaskState = .complete, isAwaited: Bool = false)
            -> String?
        {
            var (once, web) = (WantedService(spec("once", image)), WantedService(spec("web")))
            once.spec.task.restart.condition = .none
            web.dependencies = [PlannedService.Dependency("once", isAwaited ? .completed : .started)]
            var task = TaskFacts(id: "t", name: "once.1", slot: 1, node: "n1")
            (task.state, task.cause, task.listeningPorts) = (state, cause.map { Cause($0) }, [4040])
            var facts = ServiceFacts(id: "s", name: "once", mode: .replicated(1), tasks: [task])
            facts.restart = once.spec.task.restart
            var planner = planner([once, web], over: [once.spec, web.spec])
            planner.facts = ["once": facts]
            return planner.steps().first { $0.action == .restart }?.details
        }
        #expect(reason("app:1") == nil)
        #expect(reason("app:1", .stopped) == "it was stopped")
        #expect(reason("app:1", .machineShutdown, state: .shutdown) == "it was stopped")
        #expect(reason("app:1", .nonZeroExit, state: .failed) == "its last run has failed")
        #expect(reason("postgres:16") == "it was stopped")
        #expect(reason("postgres:16", isAwaited: true) == nil)
    }

    @Test func `An opt-out from image updates is no change, which would run a hook`() {
        var manual = spec("a")
        manual.labels[ServiceSpec.manualUpdatesLabel] = "true"
        #expect(words(planner([WantedService(manual)], over: [spec("a")]).steps()) == ["keep a"])
        #expect(words(planner([WantedService(spec("a"))], over: [manual]).steps()) == ["keep a"])
    }

    @Test func `A failed lookup keeps the digest, and a moved tag replaces it`() {
        let running = [spec("a", "docker.io/library/app:1@sha256:aa")]
        var wanted = WantedService(spec("a"))
        #expect(words(planner([wanted], over: running).steps()) == ["update a"])
        wanted.isImageLookedUp = true
        #expect(words(planner([wanted], over: running).steps()) == ["keep a"])
        wanted.spec.task.container.image = "app:1@sha256:bb"
        let step = planner([wanted], over: running).steps()[0]
        #expect(step.spec?.task.container.image == "docker.io/library/app:1@sha256:bb")
        #expect(step.details == "app:1 is sha256:bb now")
    }

    @Test func `With a rollback, only the surplus services that are in the way go first`() {
        let old = [spec("WEB"), spec("idle"), spec("port", port: 8080), spec("writer")]
        var planner = planner([WantedService(spec("web", port: 8080))], over: old)
        #expect(planner.plan(pruning: old.map(\.name)).services.count == 5)
        planner.rollsBack = true
        let plan = planner.plan(pruning: old.map(\.name), formerWriters: ["writer"])
        #expect(words(plan.services) == ["remove WEB", "remove port", "remove writer", "create web"])
    }

    @Test func `A port and a volume come from the service that gives them up`() {
        var giver = spec("b", port: 8080)
        giver.task.container.mounts = [Mount(source: .volume(name: "data", copiesImageContent: true), target: "/data")]
        var taker = giver
        taker.name = "a"
        let moved = planner([taker, spec("b")].map(WantedService.init), over: [giver]).steps()[0]
        #expect(moved.portGivers == ["b"] && moved.volumeGivers == ["b"])
        let shared = planner([taker, giver].map(WantedService.init), over: [giver]).steps()[0]
        #expect(shared.portGivers.isEmpty && shared.volumeGivers.isEmpty)
    }

    @Test(arguments: [false, true]) func `Only a service without a static address may go on without it`(hasOne: Bool) {
        var wanted = WantedService(spec("a"))
        wanted.spec.task.networks = [
            NetworkAttachmentSpec(network: NetworkID(value: 1), address: IPv4Address(10, 0, 0, 9))
        ]
        wanted.addressPlaces = ["compose.yml:7"]
        var planner = planner([wanted], over: [hasOne ? wanted.spec : wanted.spec.withoutStaticAddresses])
        let isDropped = planner.dropAddresses(of: "a")
        #expect(isDropped != hasOne && words(planner.steps()) == ["keep a"])
    }
}
