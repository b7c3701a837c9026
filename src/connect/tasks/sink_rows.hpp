#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "connect/tasks/sink_target.hpp"
#include "connect/tasks/sink_values.hpp"
#include "moldau/connect/transform.hpp"
#include "moldau/core/record.hpp"

namespace moldau::connect {

/// Applies AutoConverter's setting `rows`: a sink gets the row in a change event or a document, with values in the
/// style of its target. Without the setting, JSON that the sink can store stays as it would with JsonConverter, and the
/// user gets advice. For one thread at a time.
class sink_rows {
 public:
  /// Changes nothing.
  sink_rows() = default;
  /// `wanted` is the setting. `advise` is called at most once for each topic.
  sink_rows(std::string_view sink_class, const settings& sink, std::optional<bool> wanted,
            std::function<void(const std::string&)> advise);

  [[nodiscard]] bool is_active() const { return is_active_; }
  /// Call it before the transforms. Returns false for a record to leave out. Errors: `bad_data`.
  [[nodiscard]] result<bool> open(std::string_view topic, const record_view& raw, typed_value& key,
                                  typed_value& content);
  /// Call one of these after the transforms.
  void finish(std::string_view topic, const record_view& raw, typed_value& key, typed_value& content);
  void finish(const record_view& raw, record& one);
  /// Adds the advice to a sink's refusal of a record whose row wasn't taken out.
  [[nodiscard]] error explain(std::string_view topic, error refusal) const;

 private:
  struct topic_state {
    bool is_checked = false;
    bool has_whole_records = false;
    bool has_opened_events = false;
    bool has_documents = false;
    /// Set while the last record is a deletion.
    std::optional<value> deleted_key;
  };

  [[nodiscard]] topic_state& state_of(std::string_view topic);
  [[nodiscard]] bool is_refused(const value& key, const value& content) const;
  [[nodiscard]] bool is_event(const value& content) const;
  [[nodiscard]] bool is_read_by_sink(const value& content) const;
  [[nodiscard]] result<typed_value> to_target_document(const typed_value& parsed) const;
  [[nodiscard]] result<bool> open_tombstone(topic_state& state, typed_value& key, typed_value& content) const;
  [[nodiscard]] result<void> open_event(topic_state& state, const typed_value& event, typed_value& key,
                                        typed_value& content) const;
  /// `content` is the row before, or null.
  [[nodiscard]] result<void> make_deletion(const typed_value& key, typed_value& content) const;
  void check_first_record(std::string_view topic, const typed_value& content, bool is_styled);

  bool is_active_ = false;
  bool is_wanted_ = false;
  bool may_open_ = false;
  sink_target target_;
  value_styler keys_;
  value_styler values_;
  std::function<void(const std::string&)> advise_;
  std::map<std::string, topic_state, std::less<>> topics_;
};

}  // namespace moldau::connect
