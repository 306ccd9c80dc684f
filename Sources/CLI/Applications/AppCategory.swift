/// The gallery's categories. Authors choose their tags freely, so a catalogue has hundreds of them.
enum AppCategory {
    /// The words of tags that put an application into each category.
    private static let words: KeyValuePairs<String, String> = [
        "AI": "ai llm chatbot rag agents ollama openai",
        "Analytics": "analytics bi visualization tracking",
        "Automation": "automation workflow workflows iot scraping pipelines",
        "Business":
            "business crm erp finance budgeting accounting invoicing marketing sales commerce ecommerce helpdesk",
        "Communication": "chat email mail smtp webmail messaging communication forum discussion community voip "
            + "whatsapp newsletter notifications social",
        "Databases": "database databases sql nosql search queue cache",
        "Development": "development developer devops git ci ide api backend code testing docker registry",
        "Files and backups": "storage file files backup s3 sync webdav cloud",
        "Games": "gaming game games minecraft",
        "Media": "media video videos music audio photo photos streaming books ebooks podcast rss library",
        "Monitoring": "monitoring metrics observability uptime logs logging status",
        "Notes and teamwork": "productivity notes wiki documentation documents knowledge markdown collaboration "
            + "project kanban bookmarks calendar scheduling tasks",
        "Security and networks": "security auth authentication sso identity password passwords vpn dns proxy network "
            + "networking tunnel",
        "Websites": "cms blog blogging website content forms",
    ]

    static func names(for tags: [String]) -> [String] {
        let found: Set<Substring> = Set(tags.flatMap { $0.lowercased().split { !$0.isLetter && !$0.isNumber } })
        let names: [String] = words.filter { !found.isDisjoint(with: $0.value.split(separator: " ")) }.map(\.key)
        return names.isEmpty ? ["Other"] : names
    }
}
