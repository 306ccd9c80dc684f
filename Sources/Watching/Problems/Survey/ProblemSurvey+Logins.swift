import Access
import ClusterModel
import ClusterState
import DockerSchema
import Primitives

extension ProblemSurvey {
    /// A code is asked for only after the right password, so wrong codes may mean that somebody else knows it.
    func ofLogins() -> [Problem] {
        tables.users { $0.login?.wrongCodes ?? 0 > 0 }.compactMap { user -> Problem? in
            guard let login = user.login,
                login.wrongCodes >= ProblemLimits.wrongCodes || login.wrongSince + ProblemLimits.mistypingGrace <= now
            else { return nil }
            var problem = Problem(
                .wrongCodes, .warning, of: .user(user.name), name: user.name,
                "Somebody has entered the password of \(user.name), and then a wrong second factor",
                since: login.wrongSince)
            let count = "wrong codes in a row: \(login.wrongCodes)"
            problem.details = [Problem.Detail(text: "\(count), the last from \(login.wrongOrigin)", outline: count)]
            problem.details.append(
                .open(
                    login.isLocked
                        ? "only browsers that have logged in before get in, until \(user.name) changes the password"
                        : "if that was \(user.name), the next login ends this problem; if not, change the password"))
            problem.remedies = [
                Docker.Remedy("Remove the password and the second factor, and print a new link", .resetLogin, user.name)
            ]
            return problem
        }
    }
}
