#pragma once

#include <string_view>

#include "moldau/connect/connector.hpp"

namespace moldau::connectors {

/// Lets a sink return from `put` while the write of its records is in flight. Call it on the task's thread.
///
/// The worker then calls `put` again at once, without records if it has none, and also before a pause, a rebalance or
/// a stop. That call must wait for the write, and report its refused records or return its error. After a retriable
/// error only the later call's records come again, so the task must keep the deferred ones.
///
/// Until that call succeeds, the worker leaves the deferred offsets out of `pre_commit`, and keeps the records'
/// original bytes for dead letters.
class deferred_put : private connect::worker_context {
 public:
  explicit deferred_put(const connect::sink_context& context) : worker_context(context) {}

  /// Call it in `put`. False if that call must finish its write: few records are arriving, or the worker is older.
  [[nodiscard]] bool request() const { return ask("defer").boolean(); }
  /// The records of the previous `put` are written or reported, even if the current call fails.
  void confirm() const { static_cast<void>(ask("confirm")); }

  /// The argument of `abi::host::stored_offset`, and so of `test_worker::store`.
  [[nodiscard]] static connect::value query(std::string_view name) { return connect::value::map({{"query", name}}); }

 private:
  [[nodiscard]] connect::value ask(std::string_view name) const {
    const connect::value question = query(name);
    return connect::value(host_.stored_offset(host_.self, &question.raw()));
  }
};

}  // namespace moldau::connectors
