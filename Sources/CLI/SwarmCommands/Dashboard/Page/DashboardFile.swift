/// The page's files, by their names.
enum DashboardFile: String, CaseIterable {
    case page = ""
    case script = "page.js"
    case style = "page.css"

    var type: String {
        switch self {
        case .page: "text/html; charset=utf-8"
        case .script: "text/javascript; charset=utf-8"
        case .style: "text/css; charset=utf-8"
        }
    }

    /// Package.swift embeds the files of this folder in the program.
    var text: String {
        let bytes =
            switch self {
            case .page: PackageResources.page_html
            case .script: PackageResources.page_js
            case .style: PackageResources.page_css
            }
        return String(decoding: bytes, as: UTF8.self)
    }
}
