import ClusterModel
import Compose
import Deploying
import DockerSchema
import SwarmClient

extension StackSurvey {
    /// Whether the deployment would change the stack even if no tag had moved.
    ///
    /// - Parameter moved: the ``TaggedImage/name``s of the tags that have.
    func changesMore(than moved: Set<String>, among running: [RunningImage], _ engine: EngineClient) async throws
        -> Bool
    {
        if policy.resolution == .changed { return true }
        if let isChange = policy.changesFiles { return isChange }
        if !removals.isEmpty || deployed.contains(where: \.isStopped) { return true }
        // The deployment asks the nodes again, and prints the warnings then.
        var muted = engine
        muted.output = CommandOutput { _ in }
        let edits = try await FormerState(of: plan, policy, objects, muted).edits
        let procedures = try await engine.procedures(ofStack: plan.name)
        let future = objects.expecting(plan)
        return try plan.services.contains { planned in
            let name = planned.spec.name
            guard let existing = objects.service(named: name),
                procedures.first(where: { $0.service == name })?.hook == planned.procedure.hook
            else { return true }
            var service = planned
            if !planned.spec.task.container.image.contains("@"),
                let own = running.first(where: { $0.service == name && $0.tag == planned.tag })
            {
                service.spec = planned.spec.running(own.image)
            }
            var present = edits.applied(to: objects.present(existing))
            // A newer image may be the fix for an update that has paused.
            if moved.contains(planned.tag) { present.isPaused = false }
            let wanted = try future.wanted(service, resolution: .always)
            return future.comparison.compare(wanted, with: present, restarts: false).isChange
        }
    }
}
