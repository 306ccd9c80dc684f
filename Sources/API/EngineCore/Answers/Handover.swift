/// An unbuffered channel from several producers to one consumer. Producers wait until their value is taken.
package actor Handover<Value: Sendable> {
    private var offers: [(value: Value, giver: CheckedContinuation<Void, Never>)] = []
    private var taker: CheckedContinuation<Value?, Never>?
    private var isFinished = false

    package init() {}

    /// Returns when the value has been taken, or the consumer has stopped.
    package func send(_ value: Value) async {
        guard !isFinished else { return }
        if let taker {
            self.taker = nil
            return taker.resume(returning: value)
        }
        await withCheckedContinuation { offers.append((value, $0)) }
    }

    /// nil once the channel is finished and drained.
    package func next() async -> Value? {
        if !offers.isEmpty {
            let offer = offers.removeFirst()
            offer.giver.resume()
            return offer.value
        }
        return isFinished ? nil : await withCheckedContinuation { taker = $0 }
    }

    /// Closes the channel. Pending values are still delivered; new ones are dropped.
    package func finish() {
        isFinished = true
        taker?.resume(returning: nil)
        taker = nil
    }

    /// Called when the consumer stops. Drops the pending values and resumes their producers.
    package func abandon() {
        finish()
        for offer in offers { offer.giver.resume() }
        offers = []
    }
}
