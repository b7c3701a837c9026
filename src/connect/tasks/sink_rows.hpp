#pragma once

#include <expected>
#include <optional>
#include <string>
#include <string_view>

#include "connect/tasks/chain.hpp"
#include "connect/tasks/deletion_column.hpp"
#include "connect/tasks/sink_values.hpp"
#include "connect/tasks/type_header.hpp"
#include "moldau/connect/sink_declaration.hpp"
#include "moldau/core/record.hpp"

namespace moldau::connect {

struct sink_row {
  typed_value key;
  typed_value content;
  /// The content is the whole event of a TRUNCATE.
  bool is_truncation = false;
  /// The record has the header of type_header.hpp, which is used up.
  bool has_type_header = false;
  /// The content is the new row of a captured update.
  bool is_update = false;
  /// The event from which the content was taken only for the transforms, because the sink applies events itself.
  value event = {};
};

/// The facts about a topic's earlier records on which its next row depends.
struct topic_history {
  bool has_opened_events = false;
  bool has_documents = false;
  /// Its Extended JSON is parsed for the transforms, and must become text again.
  bool has_parsed_documents = false;
  /// For a sink that applies truncations: the table of the first event, and whether later ones had another.
  std::string source_table;
  bool has_several_tables = false;
  /// Of the last event whose table was compared.
  schema event_type;
  /// Set while the last record is a deletion.
  std::optional<value> deleted_key;
  deletion_column deletions;
};

/// The step from a record's bytes to the row that a sink accepts. It decodes the record, takes the row out of a change
/// event or a document, and adapts it to the sink's declaration.
///
/// A row depends only on the record and its topic's history. The step neither logs nor counts nor retries; the caller
/// does that. For one thread at a time, because it caches schemas.
class sink_rows {
 public:
  /// `wanted` is nothing with `moldau.rows=false` and detection: JSON that the sink can store stays as it would with
  /// JsonConverter.
  sink_rows(const sink_declaration& sink, const settings& config, std::optional<bool> wanted);

  /// Returns nothing for a record to leave out. `decoded` is the record's value if that is decoded already, and is
  /// consumed unless the key fails. If the sink has transforms, the row isn't adapted yet.
  [[nodiscard]] std::expected<std::optional<sink_row>, stage_error> read(const named_converter& keys,
                                                                         const named_converter& values,
                                                                         std::string_view topic, const record_view& raw,
                                                                         std::optional<typed_value>& decoded,
                                                                         topic_history& history);
  /// For a record that has passed the sink's transforms.
  void adapt(const record_view& raw, record& one, topic_history& history);
  /// Whether a timestamp has lost digits on its way to the sink's style.
  [[nodiscard]] bool has_cut_times() const { return values_.has_cut_times(); }

 private:
  void apply_type_header(const record_view& raw, sink_row& row);
  [[nodiscard]] bool is_refused(const sink_row& row) const;
  [[nodiscard]] bool is_event(const value& content) const;
  [[nodiscard]] raw_values treatment_of(const value& content) const;
  [[nodiscard]] result<typed_value> to_target_document(const typed_value& parsed) const;
  /// These three return false for a record to leave out. Errors: `bad_data`.
  [[nodiscard]] result<bool> prepare(const record_view& raw, sink_row& row, topic_history& history);
  [[nodiscard]] result<bool> open(const record_view& raw, sink_row& row, topic_history& history) const;
  [[nodiscard]] result<bool> open_tombstone(sink_row& row, topic_history& history) const;
  [[nodiscard]] result<void> open_event(const typed_value& event, sink_row& row, topic_history& history) const;
  /// The content is the row before, or null.
  [[nodiscard]] result<void> make_deletion(sink_row& row) const;
  void adapt(const record_view& raw, sink_row& row, topic_history& history);

  sink_declaration sink_;
  bool is_active_;
  bool is_wanted_;
  bool keeps_types_;
  bool has_transforms_;
  bool finds_truncations_;
  bool may_open_ = false;
  /// The sink gets whole events, but its transforms get their rows.
  bool lends_rows_;
  type_header_reader types_;
  value_styler keys_;
  value_styler values_;
};

}  // namespace moldau::connect
