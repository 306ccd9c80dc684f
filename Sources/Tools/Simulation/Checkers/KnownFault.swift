/// A way in which the product is known to break a rule of ``DataChecker``. A run counts it and goes on.
///
/// Once the product is mended, the case goes, and what it has counted fails the run.
public enum KnownFault: Int, CaseIterable, Sendable {
    case startAfterRemoval, startOnAnnouncedData, startBeforeReport, startOnExpiredOffer, startOnDataOfBackup
    case writersOfUnrelatedData, nodeUnknownToBackup, nodeDownInBackup, nodeRemovedSinceBackup
    case volumeRenamedSinceBackup, writerStartedSinceBackup

    public var explanation: String {
        switch self {
        case .startAfterRemoval:
            "a database without a protected record starts on other data, as `node rm` or `service rm` has left none of its own"
        case .startOnAnnouncedData:
            "such a database starts on older data or empty, and `node rm` has only warned of that"
        case .startBeforeReport: "a database starts on other data, as the managers have no report of its own"
        case .startOnExpiredOffer: "a database goes back to data that was offered for an earlier start"
        case .startOnDataOfBackup: "a restored cluster continues with older data, as no disk has the later data"
        case .writersOfUnrelatedData: "two tasks of a database write at once, to unrelated volumes"
        case .nodeUnknownToBackup: "a restored cluster ignores the data or the writer on a node that joined later"
        case .nodeDownInBackup: "a restored cluster does not wait for a node that was down then, and got the data later"
        case .nodeRemovedSinceBackup: "a restored cluster goes back to the data on a node that was removed later"
        case .volumeRenamedSinceBackup: "a restored cluster ignores a volume that got its name later"
        case .writerStartedSinceBackup: "a restored cluster starts a second writer next to a task that started later"
        }
    }
}
