#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "moldau/connect/connector.hpp"

namespace moldau::connectors {

/// A sentence in a task's status that explains why no records flow, although nothing has failed. It raises no alarm.
/// Call it on the task's thread.
class task_note : private connect::worker_context {
 public:
  explicit task_note(const connect::worker_context& context) : worker_context(context) {}

  /// An empty text removes the note.
  void set(std::string_view text) {
    if (text == text_) return;
    text_ = text;
    send(connect::value::map({{"moldau.note", text}}));
  }

  /// Logs a warning about data that is being spoilt or exposed, and keeps it in the status. Each subject has one, which
  /// an empty text removes.
  void warn(std::string_view subject, std::string_view text) const {
    send(connect::value::map({{"moldau.warning", text}, {"subject", subject}}));
  }

  /// Counts a bad record that a source has skipped by itself.
  void count_skipped_record() const { send(connect::value::map({{"moldau.skipped.record", true}})); }

  /// Says that a sink skips the records before `offset`, because its target has them. The worker removes this note
  /// when a later record arrives.
  void set_skipped(std::string_view topic, std::int32_t partition, std::int64_t offset) const {
    send(connect::value::map({{"query", "skipped"}, {"topic", topic}, {"partition", partition}, {"offset", offset}}));
  }

 private:
  void send(const connect::value& request) const {
    static_cast<void>(connect::value(host_.stored_offset(host_.self, &request.raw())));
  }

  std::string text_;
};

}  // namespace moldau::connectors
