import ClusterModel
import DockerSchema
package import Primitives
package import SourceSchema
import StackClient
import SwarmClient

/// The text of `stack status`. Pure.
package enum DeploymentText {
    /// `applying: hook shop_web`, or `failed (timed-out), rolled back`
    package static func state(of deployment: DeploymentView) -> String {
        if deployment.isFinished {
            let rollback =
                deployment.Restoring.map { ", rolling back: " + $0.joined(separator: ", ") }
                ?? (deployment.PartialRollback == nil ? ", rolled back" : ", rolled back in part")
            return deployment.Phase + (deployment.Cause.map { " (\($0))" } ?? "")
                + (deployment.RolledBack ? rollback : "")
        }
        if deployment.isQueued { return "queued" + (deployment.Ahead.map { " behind \($0.ID)" } ?? "") }
        let phase = deployment.isRollingBack ? "rolling back" : deployment.Phase
        let step = deployment.Steps.first {
            $0.State == "\(StoredDeployment.Step.State.running)" && !$0.Subject.isEmpty
        }
        return phase + (step.map { ": \($0.Kind) \($0.Subject)" } ?? "")
            + (deployment.client == .silent ? "; its client is silent" : "")
    }

    package static func table(of deployments: [DeploymentView], now: Timestamp) -> [String] {
        let rows = deployments.map {
            [$0.ID, Humanize.ago($0.CreatedAt, now: now), $0.Author, state(of: $0), commit(of: $0) ?? ""]
        }
        return TextTable(rows: [["ID", "STARTED", "AUTHOR", "STATE", "COMMIT"]] + rows).lines(width: nil)
    }

    package static func lines(of deployment: DeploymentView, now: Timestamp) -> [String] {
        var started = Humanize.ago(deployment.CreatedAt, now: now)
        if let end = deployment.EndedAt.flatMap({ Timestamp(rfc3339: $0) }),
            let start = Timestamp(rfc3339: deployment.CreatedAt)
        {
            started += ", took \(Humanize.seconds(max(.zero, end - start)))"
        }
        let facts = [
            ("Deployment:", deployment.ID), ("State:", state(of: deployment)), ("Author:", deployment.Author),
            ("Commit:", commit(of: deployment).map { "\($0) (\(deployment.CommitAuthor ?? ""))" }),
            ("Started:", started),
        ]
        func time(_ milliseconds: Int64) -> String { Humanize.seconds(.milliseconds(milliseconds)) }
        let steps = deployment.Steps.enumerated()
            .sorted { ($0.element.Began ?? .max, $0.offset) < ($1.element.Began ?? .max, $1.offset) }
            .map { _, step in
                let took = step.Ended.map { time($0 - (step.Began ?? $0)) }
                let title = step.Subject.isEmpty ? step.Kind : "\(step.Kind) \(step.Subject)"
                return [title, step.State, step.Began.map(time) ?? "", took ?? ""]
            }
        var lines = TextTable(rows: facts.compactMap { name, value in value.map { [name, $0] } }).lines(width: nil)
        if !steps.isEmpty {
            lines += [""] + TextTable(rows: [["STEP", "STATE", "AT", "TOOK"]] + steps).lines(width: nil)
        }
        let sections = [
            ("Warnings:", deployment.Warnings), ("Log:", deployment.Log), ("Error:", deployment.Message.map { [$0] }),
        ]
        for case (let title, let texts?) in sections where !texts.isEmpty {
            lines += ["", title] + texts.flatMap { $0.split(separator: "\n") }.map { "  " + $0 }
        }
        return lines
    }

    private static func commit(of deployment: DeploymentView) -> String? {
        deployment.Commit.map { "\(RevisionListing.short($0)) \(deployment.CommitSubject ?? "")" }
    }
}

extension [DeploymentView] {
    /// The deployment that has the turn, else the newest unfinished one, else the newest. The array is not empty.
    package var present: DeploymentView { first(where: \.hasTurn) ?? first { !$0.isFinished } ?? self[0] }
}
