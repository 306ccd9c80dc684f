import ClusterModel
import Primitives
import SettingParsers
import Testing

@testable import LocalContainers

@Suite struct ProcessorListTests {
    @Test(arguments: [
        ("0", true), ("0-3", true), ("1,2-3,8", true), ("4", false), ("3-8", false), ("0-4294967295", false),
    ])
    func aCPUListIsCheckedAgainstTheAvailableCPUs(text: String, isThere: Bool) throws {
        let all = try #require(ProcessorList("0-3,8"))
        #expect(try #require(ProcessorList(text)).isPart(of: all) == isThere)
    }

    @Test(arguments: ["", "x", "1-", "-1", "3-1", "1,,2", "1-2-3", "4294967296"])
    func anInvalidCPUListIsRejected(text: String) { #expect((ProcessorList(text) == nil) == true) }

    @Test(arguments: [0, 10_000_000, 2_000_000_000, 9_999_999, 2_000_000_001, -1])
    func aCPULimitOutOfRangeIsRejected(nanoCPUs: Int64) {
        let isFine = [0, 10_000_000, 2_000_000_000].contains(nanoCPUs)
        let refusal = "from 0.01 to 2.00, as there are only 2 CPUs available"
        do throws(Failure) {
            try ProcessorList.check(nanoCPUs: nanoCPUs, available: 2)
            #expect(isFine)
        } catch { #expect(!isFine && error.message.contains(refusal)) }
    }
}
