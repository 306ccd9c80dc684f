import Dockerfile
import ImageAPI
import Primitives
import Testing

@testable import BuildKitAPI

/// Filters of `du` and `prune` as buildx sends them.
@Suite struct UsageFilterTests {
    private static let records = [
        ("5a01", BuildCacheRecord.Kind.step, "RUN make, all", false), ("5a02", .step, "COPY . /", true),
        ("7b03", .mount, "/root/.cache", false),
    ].map { (id, kind, text, isShared) in
        BuildCacheRecord(
            id: id, kind: kind, text: text, sizeBytes: 1, created: .zero, lastUsed: .zero, uses: 1, isInUse: false,
            isShared: isShared)
    }

    @Test(
        arguments: [
            ([], ["5a01", "5a02", "7b03"]), ([""], ["5a01", "5a02", "7b03"]),
            (["type==exec.cachemount"], ["7b03"]), (["type!=exec.cachemount"], ["5a01", "5a02"]),
            (["id~=^5a"], ["5a01", "5a02"]), (["id~=5a,private"], ["5a01"]), (["shared==true"], ["5a02"]),
            (["shared==false"], ["5a01", "7b03"]), (["inuse"], []), (["mutable"], ["7b03"]),
            (["type==exec.cachemount", "shared"], ["5a02", "7b03"]), ([#"description=="RUN make, all""#], ["5a01"]),
        ] as [([String], [String])])
    func choosesRecords(_ filters: [String], _ ids: [String]) throws {
        #expect(try Self.records.filter(UsageFilter.taking(filters)).map(\.id) == ids)
    }

    /// Ignoring an invalid filter would prune more than the user intended.
    @Test(arguments: ["color==red", "id~=(", "id~=", "type=regular"])
    func rejectsInvalidFilters(_ filter: String) {
        #expect(throws: Failure.self) { try UsageFilter.taking([filter]) }
    }
}
