import ClusterModel
import ClusterState
import DockerSchema
import Primitives

/// The commands that replace an overlay with one that has an automatic subnet. They remove no service.
struct NetworkRenewal {
    /// The network's users, sorted by name.
    let services: [Service]
    private let network: ClusterModel.Network
    private let hasContainers: Bool

    init(_ network: ClusterModel.Network, _ tables: ClusterTables) {
        self.network = network
        let users = tables.services.sorted.filter { service in
            network.spec.isIngress
                ? service.spec.needsIngress : service.spec.task.networks.contains { $0.network == network.id }
        }
        services = users.sorted { $0.spec.name < $1.spec.name }
        hasContainers = tables.nodes.sorted.contains { $0.attachments.contains { $0.network == network.id } }
    }

    var notes: [String] {
        var notes = ["copy all commands first: this problem is no longer listed once the network is removed"]
        if !services.isEmpty { notes.append("the commands interrupt the services that they name") }
        if services.contains(where: \.spec.mode.isJob) { notes.append("each update of a job may run it again") }
        if hasContainers { notes.append("disconnect the network's plain containers first") }
        if network.spec.subnet != nil {
            notes.append("the subnet was chosen by hand: change it in your files too, with the fixed addresses in it")
        }
        // Viewers get the commands, and must not see the values.
        if network.spec.labels.keys.contains(where: { $0 != ClusterTask.stackLabel }) {
            notes.append("add your own labels to `network create`")
        }
        return notes
    }

    var steps: [Docker.Remedy] {
        let replacement = [
            Docker.Remedy("Remove the network", .removeNetwork, network.spec.name),
            Docker.Remedy(
                "Create it with a free subnet", words: Remedy.createNetwork.words() + options + [network.spec.name]),
        ]
        return services.map(detachment) + replacement + services.map(attachment)
    }

    private var options: [String] {
        let spec = network.spec
        let flags = [
            ("--ingress", spec.isIngress), ("--internal", spec.isInternal), ("--attachable", spec.isAttachable),
        ]
        var words = flags.filter(\.1).map(\.0)
        if let subnet = spec.ipv6Subnet { words += ["--ipv6", "--subnet", subnet.description] }
        if let mtu = spec.mtu { words += ["--opt", "\(NetworkSpec.mtuOption)=\(mtu)"] }
        if let value = spec.driverOptions["encrypted"] { words += ["--opt", "encrypted=\(value)"] }
        if let stack = spec.labels[ClusterTask.stackLabel] {
            words += ["--label", "\(ClusterTask.stackLabel)=\(stack)"]
        }
        return words
    }

    private func detachment(of service: Service) -> Docker.Remedy {
        var words = Remedy.updateService.words()
        if network.spec.isIngress {
            if service.spec.hasRoutes { words.append("--no-http") }
            let targets = service.spec.ports.filter { $0.mode == .ingress }.map { "\($0.targetPort)/\($0.protocol)" }
            for target in Set(targets).sorted() { words += ["--publish-rm", target] }
        } else {
            // Without its network, a task may never become healthy.
            words += ["--detach", "--network-rm", network.spec.name]
        }
        return Docker.Remedy("Take the service out", words: words + [service.spec.name])
    }

    private func attachment(of service: Service) -> Docker.Remedy {
        let purpose = "Put the service back"
        if network.spec.isIngress { return Docker.Remedy(purpose, .rollBack, service.spec.name) }
        let aliases = service.spec.task.networks.filter { $0.network == network.id }.flatMap(\.aliases)
        let value = "name=\(network.spec.name)" + aliases.map { ",alias=\($0)" }.joined()
        return Docker.Remedy(
            purpose, words: Remedy.updateService.words() + ["--detach", "--network-add", value, service.spec.name])
    }
}
