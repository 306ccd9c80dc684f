import AccessSchema
package import ArgumentParser
import Compose
import FoundationEssentials
import Glibc
import LinuxSystem
package import StackClient
import SwarmClient

/// The options that accept the losses of a deployment's review.
package struct ReviewOptions: ParsableArguments {
    @Flag(help: "Deploy even if a running value, an edit, a volume, a host name, a port or a service would be lost")
    package var allowLoss: Bool = false
    @Flag(help: "Let a new service write to a volume together with a left-over service or a Compose project")
    package var allowSharedVolumes: Bool = false
    @Flag(
        help: """
            Start empty where a volume, folder or service has a new name, a folder has a new node, or a volume is missing; \
            the former data stays
            """)
    package var newVolumes: Bool = false

    package init() {}

    package var overrides: DeploymentPolicy.Overrides {
        .init(loss: allowLoss, sharedVolumes: allowSharedVolumes, newVolumes: newVolumes)
    }
}

extension [DeploymentLoss] {
    /// Asks at a terminal whether to go on. No `--yes` answers this.
    ///
    /// - Throws: the ``failure`` in a script, and ``Declined``.
    package func confirm() throws {
        if isEmpty { return }
        guard LocalTerminal.isInput else { throw failure }
        for group in groups {
            let text: String =
                "If you go on, \(group.summary).\n\(group[0].remedy), or deploy anyway.\nDeploy anyway? [y/N] "
            guard try Console.confirms(HiddenValues.masked(text)) else { throw Declined() }
        }
    }
}

/// The user has answered no.
package struct Declined: Error, CustomStringConvertible {
    package var description: String { "nothing was deployed" }

    package init() {}
}

extension KeptDeployment.Review {
    /// No option answers them.
    package func askQuestions() throws {
        guard LocalTerminal.isInput || questions.isEmpty else {
            let head = "nothing was deployed, because only an answer at a terminal can confirm this:"
            throw CommandFailure(([head] + questions.map { "! " + $0 }).joined(separator: "\n"))
        }
        for question in questions where try !Console.confirms("\(HiddenValues.masked(question)). Go on? [y/N] ") {
            throw Declined()
        }
    }
}
