import Primitives

/// Recovery advice for unreadable files. A cluster with a quorum still has all their data.
let remedy =
    "\(Remedy.rejoin), with the token of \(Remedy.showToken("manager")), makes this node a manager again with its "
    + "containers while the other managers have a majority; if it was the only one, \(Remedy.forceLeave), then "
    + "\(Remedy.restoreState)"

func damage(_ path: String, _ offset: Int) -> Failure {
    Failure(.dataLoss, "\(path) is damaged at byte \(offset), in data that had been written completely: \(remedy)")
}

func noSegments(beside snapshot: String) -> Failure {
    Failure(
        .dataLoss,
        "\(snapshot) has no log beside it: its segments are gone, and with them what this member promised; \(remedy)")
}

/// The error for data that fails authentication although its checksums are correct, which rules out a disk fault.
func notSealedHere(_ path: String, _ offset: Int) -> Failure {
    Failure(
        .dataLoss,
        "\(path) fails authentication at byte \(offset): the data was moved, was encrypted with another key, "
            + "or is incomplete: "
            + remedy)
}

func requireVersion(_ version: UInt16, path: String) throws(Failure) {
    let ours = LogLimits.formatVersion
    if version == ours { return }
    let what = version > ours ? "upgrade it" : "start the release that wrote it, or \(remedy)"
    throw Failure(
        .failedPrecondition, "\(path) has format version \(version), this swarmd reads version \(ours): \(what)")
}

func requireKey(_ fingerprint: [UInt8], _ found: some Sequence<UInt8>, path: String) throws(Failure) {
    if found.elementsEqual(fingerprint) { return }
    throw Failure(
        .failedPrecondition,
        "\(path) is sealed with another key than this node's: put this state folder's own key back, or \(remedy)")
}
