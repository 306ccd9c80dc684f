public import ClusterModel

extension DeploymentMachine {
    /// Ends a deployment: prunes and stores the stack's revision, or rolls back.
    ///
    /// A step that is repeated finds nothing to do, so the leader begins at the first one for each transaction, wherever
    /// another leader has stopped.
    public struct Ending: Sendable {
        public enum Verdict: Hashable, Sendable {
            /// The services work, or they are all written and no failure would undo them.
            case stands
            /// `isUnpruned`: all services were written, and no ending has followed that yet.
            case failed(DeploymentCause, hasChanges: Bool, isUnpruned: Bool = false)
        }

        public enum Step: Hashable, Sendable {
            /// Removes the services that `--prune` has left for the end, with the stack's turn.
            case pruneServices
            case storeRevision
            /// Removes the surplus networks, secrets and configs that neither a service nor a revision uses.
            case pruneObjects
            /// Records the failure, takes the turn, and looks for other deployments' changes.
            case claimRollback
            /// Removes the services whose volumes return to others, and waits for their tasks.
            case stopWriters
            case restoreServices
            case awaitServices
            /// Removes the unused networks, secrets and configs that the deployment has created.
            case removeCreatedObjects
        }

        /// Why a step was not taken.
        public enum Obstacle: Hashable, Sendable {
            /// A rollback would undo another deployment too.
            case rival
            case refusal
        }

        public enum Outcome: Hashable, Sendable {
            /// The stack stays as the deployment has left it.
            case kept
            /// The deployment has failed after all, and needs an ending for that verdict.
            case pruningFailed
            /// Nothing was undone because of another deployment.
            case yielded
            case rollbackFailed
            case rolledBack
        }

        /// Final once ``next`` is nil.
        public private(set) var outcome = Outcome.kept
        private var steps: [Step] = []

        public var next: Step? { steps.first }

        public init(_ verdict: Verdict, rollsBack: Bool) {
            switch verdict {
            // The new revision may push out the last one that needs an object.
            case .stands: steps = [.pruneServices, .storeRevision, .pruneObjects]
            case .failed(_, _, let isUnpruned) where !rollsBack: steps = isUnpruned ? [.pruneObjects] : []
            case .failed(_, hasChanges: false, _): break
            case .failed(.superseded, _, _): outcome = .yielded
            case .failed:
                steps = [.claimRollback, .stopWriters, .restoreServices, .awaitServices, .removeCreatedObjects]
                outcome = .rolledBack
            }
        }

        /// Takes the result of ``next``.
        ///
        /// - Parameter obstacle: nil if the step is done.
        public mutating func record(_ obstacle: Obstacle? = nil) {
            let step = steps.removeFirst()
            guard let obstacle else { return }
            steps = []
            switch step {
            case .pruneServices, .storeRevision, .pruneObjects: outcome = .pruningFailed
            case .claimRollback, .stopWriters, .restoreServices, .awaitServices, .removeCreatedObjects:
                outcome = obstacle == .rival ? .yielded : .rollbackFailed
            }
        }
    }
}
