import ClusterModel
import Primitives
import SettingParsers

extension ProcessorList {
    /// Validates `--cpus` against the number of CPUs. Existing containers are not checked again: the machine may have
    /// fewer CPUs by now.
    static func check(nanoCPUs: Int64?, available: Int) throws(Failure) {
        guard let nanoCPUs, nanoCPUs != 0 else { return }
        guard (10_000_000...Int64(available) * 1_000_000_000).contains(nanoCPUs) else {
            throw Failure(
                .invalidArgument,
                "Range of CPUs is from 0.01 to \(available).00, as there are only \(available) CPUs available")
        }
    }
}
