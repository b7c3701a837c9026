#include "connect/tasks/sink_pipeline.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "connect/converters/auto_converter.hpp"
#include "connect/converters/simple_converters.hpp"
#include "connect/transforms/marked_deletions.hpp"
#include "connect/transforms/unavailable.hpp"
#include "core/values/common_settings.hpp"
#include "core/values/copy_marks.hpp"

namespace moldau::connect {
namespace {

/// Adds a fetched record's place and headers to its row. Nothing if the record is skipped.
result<std::optional<record>> make_sink_record(const handled_record& which, sink_row row, named_converter& headers,
                                               error_handler& errors) {
  const record_view& raw = *which.original;
  record out{.topic = std::string(which.topic),
             .partition = which.partition,
             .key_schema = std::move(row.key.schema),
             .key = std::move(row.key.value),
             .value_schema = std::move(row.content.schema),
             .value = std::move(row.content.value),
             .offset = raw.offset.value(),
             .timestamp_type = raw.timestamp_type,
             .original_topic = std::string(which.topic),
             .original_partition = which.partition,
             .original_offset = raw.offset.value()};
  if (raw.timestamp_ms >= 0) out.timestamp_ms = raw.timestamp_ms;
  for (const header_view& one : raw.headers) {
    if (row.has_type_header && one.key == type_header_name) continue;
    MOLDAU_TRY_ASSIGN(auto got, errors.run(stage::header_converter, headers.class_name, which,
                                           [&] { return headers.by->from_bytes(which.topic, one.value); }));
    if (!got) return std::nullopt;
    out.headers.push_back({std::string(one.key), std::move(got->schema), std::move(got->value)});
  }
  return out;
}

/// Whether the value is JsonConverter's envelope, read as plain JSON.
bool is_unopened_envelope(const value& one) {
  return one.map_size() == 2 && one.find("payload") != nullptr && one["schema"]["type"].kind() == value_kind::string &&
         one["schema"].find("optional") != nullptr;
}

/// Whether the sink keeps the stored value of a field that holds the placeholder, or refuses the record itself. A sink
/// with a default for the setting does so in its upserts, and one without a default once it is given the setting.
bool handles_placeholder(const config_definition& keys, const sink_declaration& sink, const settings& config) {
  const auto own = std::ranges::find(keys, placeholder_key, &config_key::name);
  if (own == keys.end()) return false;
  return own->default_value.value_or("").empty() ? config.has(placeholder_key) : sink.upserts;
}

/// The name of the row's first field that holds the placeholder.
std::optional<std::string_view> find_placeholder_field(const value& row, const values::value_placeholder& placeholder) {
  // Every field of every row comes here, and most are numbers or texts that are too short for any of its forms.
  const auto matches = [&, size_min = placeholder.text().size()](const value& one) {
    const bool has_parts = one.kind() >= value_kind::array && one.kind() <= value_kind::structure;
    return (has_parts || one.bytes().size() >= size_min) && placeholder.matches(one);
  };
  for (std::size_t i = 0, size = row.map_size(); i < size; ++i) {
    if (matches(row.map_value(i))) return row.map_key(i).text();
  }
  if (row.kind() != value_kind::structure) return std::nullopt;
  const auto fields = row.items();
  for (std::size_t i = 0; i < fields.size(); ++i) {
    if (matches(fields[i])) return row.type().field_name(i);
  }
  return std::nullopt;
}

bool deletes_by_key(const sink_declaration& sink, const settings& config) {
  if (sink.events != applied_events::none) return true;
  const bool applies_changes = values::common::is_on(config, values::common::apply_changes);
  if (sink.ids == document_ids::from_keys) {
    if (!config.has("behavior.on.null.values")) return applies_changes;
    return detail::equals_without_case(detail::trim(config.text("behavior.on.null.values")), "delete");
  }
  if (sink.upserts) return config.has("delete.enabled") ? config.flag("delete.enabled") : sink.applies_truncations;
  if (config.has("delete.on.null.values")) return config.flag("delete.on.null.values");
  return applies_changes && sink.style == value_style::bson && !config.has("document.id.strategy");
}

/// Whether the target may be a copy of a table, rather than a log of its changes.
bool may_replace_rows(const sink_declaration& sink) {
  return sink.upserts || sink.ids == document_ids::from_keys || sink.style == value_style::bson ||
         (sink.deletions == deletion_form::marked_row && sink.table == table_origin::created_by_user);
}

value with_change(const value& event, std::string_view operation, const value& before, const value& after) {
  return value::map({{"before", before},
                     {"after", after},
                     {"source", event["source"]},
                     {"op", operation},
                     {"ts_ms", event["ts_ms"]}});
}

}  // namespace

result<void> sink_pipeline::start(partition_counter count_partitions) {
  count_partitions_ = std::move(count_partitions);
  MOLDAU_TRY_ASSIGN(sink_, env_.connector->declare_sink(env_.config));
  properties chain_config = env_.config;
  if (sink_.deletions == deletion_form::marked_row) chain_config.emplace(marks_deletions_key, "true");
  MOLDAU_TRY_ASSIGN(chain_, transform_chain::make(*env_.known, chain_config));
  MOLDAU_TRY_ASSIGN(key_, make_converter(env_, "key.converter"));
  MOLDAU_TRY_ASSIGN(value_, make_converter(env_, "value.converter"));
  MOLDAU_TRY_ASSIGN(header_, make_converter(env_, "header.converter"));
  // Nothing looks into the values then, so a damaged record can't be mistaken for anything.
  auto* const detecting = dynamic_cast<auto_converter*>(value_.by.get());
  if (detecting != nullptr && sink_.prints_values && chain_->empty()) detecting->keep_text();
  const settings with({}, env_.config);
  rows_.emplace(sink_, with, wants_rows());
  // Without an insert.mode, the SQL sink upserts only records that have a key.
  upserts_keyless_rows_ =
      sink_.upserts && (with.has("insert.mode") ||
                        !std::ranges::contains(env_.connector->definition(), "insert.mode", &config_key::name));
  const bool passes_records_on = sink_.rows == row_need::none && chain_->empty();
  if (!passes_records_on && !handles_placeholder(env_.connector->definition(), sink_, with)) {
    placeholder_ = read_placeholder(with);
  }
  deletes_filtered_rows_ = values::common::is_on(with, values::common::rows) && deletes_by_key(sink_, with);
  return {};
}

std::optional<bool> sink_pipeline::wants_rows() const {
  const converter* const by = value_.by.get();
  const auto* const detecting = dynamic_cast<const auto_converter*>(by);
  if (detecting != nullptr && detecting->wants_rows().has_value()) return detecting->wants_rows();
  const bool passes_through = sink_.rows == row_need::none || dynamic_cast<const string_converter*>(by) != nullptr ||
                              dynamic_cast<const bytes_converter*>(by) != nullptr;
  if (!passes_through && values::common::is_on(settings({}, env_.config), values::common::rows)) return true;
  // A named converter behaves as it does in Kafka Connect.
  return detecting != nullptr ? std::nullopt : std::optional(false);
}

bool sink_pipeline::may_decode_ahead() const {
  return dynamic_cast<json_converter*>(value_.by.get()) != nullptr ||
         dynamic_cast<auto_converter*>(value_.by.get()) != nullptr;
}

sink_pipeline::topic_state& sink_pipeline::register_partition(std::string_view topic, std::int32_t partition) {
  auto found = topics_.find(topic);
  if (found == topics_.end()) {
    found = topics_.emplace(topic, topic_state()).first;
    found->second.name = found->first;
  }
  found->second.has_several_partitions |= partition > 0;
  return found->second;
}

result<void> sink_pipeline::add(topic_state& topic, std::int32_t partition, const record_view& raw,
                                std::optional<typed_value>& decoded, pending_records& to) {
  const handled_record which{topic.name, partition, &raw};
  if (sink_.deletions == deletion_form::skipped &&
      std::ranges::count(raw.headers, values::resent_header, &header_view::key) > 0) {
    report_resent_row(topic);
    return {};
  }
  const auto read = [&] { return rows_->read(key_, value_, topic.name, raw, decoded, topic.history); };
  auto first = read();
  if (first) [[likely]]
    return *first ? add_row(topic, which, **first, to) : result<void>();
  // The handler gets the first failure as its first attempt.
  bool is_retry = false;
  MOLDAU_TRY_ASSIGN(auto retried, errors_.run(which, [&] { return std::exchange(is_retry, true) ? read() : first; }));
  return retried && *retried ? add_row(topic, which, **retried, to) : result<void>();
}

result<void> sink_pipeline::add_row(topic_state& topic, const handled_record& which, sink_row& row,
                                    pending_records& to) {
  if (row.is_truncation) return add_truncation(topic, which, row, to);
  const record_view& raw = *which.original;

  if (upserts_keyless_rows_ && !raw.key) check_order(topic);
  if (row.key.value.map_size() == 2 || row.content.value.map_size() == 2) check_envelopes(topic, row);
  if (chain_->empty() && row.content.value.kind() >= value_kind::map) {
    MOLDAU_TRY_ASSIGN(const bool is_kept, check_placeholder(which, row.content.value));
    if (!is_kept) return {};
  }
  if (raw.headers.size() == (row.has_type_header ? 1 : 0) && chain_->empty()) {
    to.add(topic.name, which.partition, raw, std::move(row.key), std::move(row.content));
    return {};
  }
  row_origin origin{row.is_update ? row.key : typed_value(), std::move(row.event), row.is_update};
  MOLDAU_TRY_ASSIGN(auto made, make_sink_record(which, std::move(row), header_, errors_));
  if (!made) return {};
  if (chain_->empty()) {
    to.add(*std::move(made));
  } else if (chain_->wants_batches()) {
    untransformed_.emplace_back(std::move(made), which);
    origins_.push_back(std::move(origin));
  } else {
    MOLDAU_TRY_ASSIGN(auto changed, chain_->apply(*std::move(made), errors_, which));
    if (changed) return add_transformed(topic, which, *std::move(changed), origin, to);
  }
  return {};
}

result<std::string_view> sink_pipeline::check_truncation(const topic_state& topic, const value& event) const {
  if (!sink_.applies_truncations) {
    return sink_.table == table_origin::none || sink_.deletions == deletion_form::skipped
               ? "this sink can't delete all rows at once"
               : "the sink doesn't have truncate.enabled=true";
  }
  if (topic.history.has_several_tables || !topic.name.contains(event["source"]["table"].text())) {
    return "the topic may also hold the rows of other tables";
  }
  MOLDAU_TRY_ASSIGN(const std::size_t partitions, count_partitions_(std::string(topic.name)));
  return partitions > 1 ? "the topic has several partitions, whose records have no common order" : "";
}

result<void> sink_pipeline::add_truncation(topic_state& topic, const handled_record& which, sink_row& row,
                                           pending_records& to) {
  // Earlier records may still wait for a transform.
  MOLDAU_TRY(flush(to));
  if (sink_.deletions == deletion_form::marked_row && sink_.style != value_style::parquet) {
    row.content = {.value = value::map({{"__truncated", true}})};
  } else {
    MOLDAU_TRY_ASSIGN(const std::string_view obstacle, check_truncation(topic, row.content.value));
    if (!obstacle.empty()) {
      errors_.status().warn(
          fmt::format("truncation of {}", topic.name),
          fmt::format("The table of the topic {} was truncated at offset {}, but the target keeps its "
                      "earlier rows, because {}. Delete them yourself",
                      topic.name, which.original->offset.value(), obstacle));
      return {};
    }
  }
  MOLDAU_TRY_ASSIGN(auto made, make_sink_record(which, std::move(row), header_, errors_));
  if (!made) return {};
  MOLDAU_TRY_ASSIGN(auto routed, chain_->route(*std::move(made), errors_, which));
  if (routed) to.add(*std::move(routed));
  return {};
}

void sink_pipeline::report_resent_row(topic_state& topic) {
  if (std::exchange(topic.has_warned_of_resent_rows, true)) return;
  errors_.status().warn(
      fmt::format("resent rows of {}", topic.name),
      fmt::format("The source has sent the rows of {} again after a migration. This sink only adds "
                  "rows, so it leaves them out, and its earlier rows may differ from the source's. To "
                  "write them, send an incremental snapshot",
                  topic.name));
}

void sink_pipeline::report_cut_times() {
  if (!rows_->has_cut_times() || std::exchange(has_warned_of_cut_times_, true)) return;
  errors_.status().warn("digits of timestamps",
                        "MongoDB's dates have only milliseconds, so the sink drops the finer digits of timestamps. To "
                        "keep them, convert the field to a string with the transform Cast");
}

result<void> sink_pipeline::flush(pending_records& to) {
  report_cut_times();
  if (untransformed_.empty()) return {};
  result<void> done = chain_->apply_all(untransformed_, errors_);
  for (std::size_t i = 0; done && i < untransformed_.size(); ++i) {
    chained_record& one = untransformed_[i];
    topic_state& topic = topics_.find(one.original.topic)->second;
    if (one.content) {
      done = add_transformed(topic, one.original, *std::move(one.content), origins_[i], to);
    } else if (one.fails_condition && origins_[i].is_update) {
      done = add_filtered_update(topic, one.original, std::move(origins_[i]), to);
    }
  }
  untransformed_.clear();
  origins_.clear();
  report_cut_times();
  return done;
}

result<std::optional<record>> sink_pipeline::transform_row(const handled_record& which, sink_row row) {
  row.has_type_header = true;
  MOLDAU_TRY_ASSIGN(auto made, make_sink_record(which, std::move(row), header_, errors_));
  if (!made) return std::nullopt;
  return chain_->apply(*std::move(made), errors_, which);
}

result<void> sink_pipeline::add_filtered_update(topic_state& topic, const handled_record& which, row_origin origin,
                                                pending_records& to) {
  // Without a key, a sink that applies events finds the row by its old values.
  const bool has_key = !origin.key.value.is_null();
  const value before = has_key ? value() : origin.event["before"];
  if (deletes_filtered_rows_ && (has_key || !before.is_null())) {
    if (!origin.event.is_null()) origin.event = with_change(origin.event, "d", origin.event["after"], {});
    MOLDAU_TRY_ASSIGN(auto deletion, transform_row(which, {.key = origin.key, .content = {before.type(), before}}));
    return deletion ? add_transformed(topic, which, *std::move(deletion), origin, to) : result<void>();
  }
  if (!may_replace_rows(sink_) || std::exchange(topic.has_warned_of_filter, true)) return {};
  errors_.status().warn(
      fmt::format("filtered updates of {}", topic.name),
      fmt::format("A query's WHERE has dropped an update of {}, first at offset {}, so the target keeps any earlier "
                  "version of that row. Let the sink delete rows by their keys, or filter in the target instead",
                  topic.name, which.original->offset.value()));
  return {};
}

result<void> sink_pipeline::restore_event(topic_state& topic, const handled_record& which, const row_origin& origin,
                                          record& one) {
  const value& before = origin.event["before"];
  std::string_view operation = origin.event["op"].text();
  value old_row;
  if (operation == "d") {
    // With a key, the old row isn't written, but it may choose the table.
    old_row = one.value.is_null() ? before : std::exchange(one.value, {});
  } else if (origin.is_update && origin.key.value.is_null() && !before.is_null()) {
    // Without a key, the sink finds the row by its old values.
    MOLDAU_TRY_ASSIGN(auto old, transform_row(which, {.key = {}, .content = {before.type(), before}}));
    if (old) {
      rows_->adapt(*which.original, *old, topic.history);
      old_row = std::move(old->value);
    } else {
      operation = "c";
    }
  }
  one.value = with_change(origin.event, operation, old_row, one.value);
  one.value_schema = {};
  return {};
}

result<void> sink_pipeline::add_transformed(topic_state& topic, const handled_record& which, record one,
                                            const row_origin& origin, pending_records& to) {
  rows_->adapt(*which.original, one, topic.history);
  if (!origin.event.is_null()) MOLDAU_TRY(restore_event(topic, which, origin, one));

  MOLDAU_TRY_ASSIGN(const bool is_kept, check_placeholder(which, one.value));
  if (is_kept) to.add(std::move(one));
  return {};
}

result<bool> sink_pipeline::check_placeholder(const handled_record& which, const value& row) {
  if (placeholder_.text().empty()) return true;
  const std::optional<std::string_view> field = find_placeholder_field(row, placeholder_);
  if (!field) return true;
  error why = refuse_placeholder(*field).error();
  why.message +=
      ". That doesn't change the records that are in the topic already. Skip those with errors.tolerance=all, and "
      "send their rows again with an incremental snapshot. Or set unavailable.value.placeholder to nothing, which "
      "writes the placeholder";
  MOLDAU_TRY(errors_.give_up(stage::task_put, env_.connector->class_name, which, why));
  return false;
}

void sink_pipeline::check_envelopes(topic_state& topic, const sink_row& row) {
  if (topic.has_warned_of_envelopes || sink_.rows == row_need::none) return;
  const auto is_unopened = [](const named_converter& converter, const value& part) {
    return is_unopened_envelope(part) && dynamic_cast<const json_converter*>(converter.by.get()) != nullptr;
  };
  const bool is_key = is_unopened(key_, row.key.value);
  const bool is_value = is_unopened(value_, row.content.value);
  if (!is_key && !is_value) return;
  topic.has_warned_of_envelopes = true;
  errors_.status().warn(
      fmt::format("envelopes in {}", topic.name),
      fmt::format("The records of {} are JSON with its schema, so the sink gets the two fields schema and payload "
                  "instead of their own. Set {}{}{}",
                  topic.name, is_key ? "key.converter.schemas.enable=true" : "", is_key && is_value ? " and " : "",
                  is_value ? "value.converter.schemas.enable=true" : ""));
}

void sink_pipeline::check_order(topic_state& topic) {
  if (!topic.has_several_partitions || std::exchange(topic.has_warned_of_order, true)) return;
  errors_.status().warn(
      fmt::format("order of {}", topic.name),
      fmt::format("The topic {} has several partitions and records without a key, so an older version of a row can "
                  "overwrite a newer one. Key the records at their source, with key.by.primary.key=true for the SQL "
                  "source or with the transform ValueToKey",
                  topic.name));
}

}  // namespace moldau::connect
