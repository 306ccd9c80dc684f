import ClusterModel
import LinuxSystem
import NodeExchange
import Primitives

/// Applies the managers' view with this node's ``ViewAmendments``.
extension NodeNetwork {
    /// Returns once virtual IPs and the network process have the current view. Calls run one after another, so that an
    /// older view never replaces a newer one.
    func followView() async throws {
        let change = Task { [viewChange] in
            _ = await viewChange?.result
            try await applyView()
        }
        viewChange = change
        try await change.value
    }

    private func applyView() async throws {
        guard let given = part?.givenView, let node = part?.membership.node, let silent = part?.silentNodes,
            let new = part?.amendments.amend(given, on: node, unready: unready, silent: silent, now: Clock.now)
        else { return }
        if let next = part?.amendments.nextChange { refreshView(at: next) }
        if new == part?.view { return }
        let process = try started().process
        if let transition = part?.view.flatMap({ ViewAmendments.transition(from: $0, to: new) }) {
            _ = process.take(.view(transition))
        }
        await translate(new)
        // The node may have left in the meantime.
        guard part?.givenView != nil else { return }
        part?.take(new)
        viewFile.keep(process.take(.view(new)))
    }

    /// Has the amendments and ``NodeNetwork/endedAddresses`` applied in the background, at `time` or soon.
    func refreshView(at time: Instant? = nil) {
        let soon = Clock.now + .milliseconds(NetworkLimits.viewRefreshMilliseconds)
        let time = max(time ?? soon, soon)
        if let pending = viewRefresh, pending.time <= time { return }
        viewRefresh?.task.cancel()
        let task = Task { [weak self] in
            guard (try? await Clock.sleep(for: max(time - Clock.now, .zero))) != nil else { return }
            await self?.refreshViewNow()
        }
        viewRefresh = (time, task)
    }

    private func refreshViewNow() async {
        if Task.isCancelled || threads == nil { return }
        viewRefresh = nil
        let (now, count, view) = (Clock.now, endedAddresses.count, part?.view)
        endedAddresses = endedAddresses.filter { now < $0.value }
        let hasExpired = endedAddresses.count < count
        if let next = endedAddresses.values.min() { refreshView(at: next) }
        // Errors are ignored, because the next repair retries.
        try? await followView()
        guard hasExpired || view != part?.view else { return }
        try? await reconcile()
        await followFrontDoor()
    }

    /// Takes a container's clients away without waiting for a manager. Call before it is forgotten.
    func noteEnd(of id: TaskID) {
        guard let local = tasks[id] else { return }
        let end = Clock.now + .seconds(NetworkLimits.lastPacketsSeconds)
        for address in local.addresses { endedAddresses[address] = end }
        part?.amendments.ended.insert(id)
        refreshView()
    }

    /// Notes the tasks that ran according to the stored view, and have ended while no daemon was running.
    func noteEnds(besides running: Set<TaskID>) {
        guard let node = part?.membership.node, let view = part?.givenView else { return }
        let ended = view.endpoints.filter {
            $0.node == node && !$0.serviceName.isEmpty && $0.isRunning
                && !running.contains($0.task)
        }
        part?.amendments.ended.formUnion(ended.map(\.task))
        refreshView()
    }

    /// ``PortTable/liveAddresses``.
    var liveAddresses: Set<IPv4Address>? {
        var live = Set(tasks.values.flatMap(\.addresses)).union(endedAddresses.keys)
        guard let part else { return live }
        guard let view = part.view else { return nil }
        let ingress = Set(view.networks.filter(\.spec.isIngress).map(\.id))
        live.formUnion(view.endpoints.lazy.filter { ingress.contains($0.network) }.map(\.address))
        return live
    }
}

extension LocalTask {
    /// The container's addresses in all of its networks.
    fileprivate var addresses: [IPv4Address] {
        switch place {
        case .cluster: task.networks.map(\.address)
        case .lone(let address): task.networks.map(\.address) + [address]
        case .plain(let container): container.endpoints.map(\.address)
        }
    }
}
