#include "connect/tasks/sink_pipeline.hpp"

#include <fmt/format.h>

#include <utility>

#include "connect/converters/auto_converter.hpp"
#include "connect/converters/simple_converters.hpp"
#include "connect/transforms/marked_deletions.hpp"
#include "data/opt_in_settings.hpp"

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
    MOLDAU_TRY_ASSIGN(auto got, errors.run(stage::header_converter, headers.class_name, which,
                                           [&] { return headers.by->from_bytes(which.topic, one.value); }));
    if (!got) return std::nullopt;
    out.headers.push_back({std::string(one.key), std::move(got->schema), std::move(got->value)});
  }
  return out;
}

}  // namespace

result<void> sink_pipeline::start(std::function<void(const std::string&)> advise) {
  advise_ = std::move(advise);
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
  rows_.emplace(sink_, settings({}, env_.config), wants_rows());
  return {};
}

std::optional<bool> sink_pipeline::wants_rows() const {
  const converter* const by = value_.by.get();
  const auto* const detecting = dynamic_cast<const auto_converter*>(by);
  if (detecting != nullptr && detecting->wants_rows().has_value()) return detecting->wants_rows();
  const bool passes_through = sink_.rows == row_need::none || dynamic_cast<const string_converter*>(by) != nullptr ||
                              dynamic_cast<const bytes_converter*>(by) != nullptr;
  if (!passes_through && settings({}, env_.config).flag(data::opt_in::rows)) return true;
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
                                std::optional<typed_value> decoded, pending_records& to) {
  const handled_record which{topic.name, partition, &raw};
  if (sink_.upserts && !raw.key) check_order(topic);
  MOLDAU_TRY_ASSIGN(auto read, errors_.run(which, [&] {
    return rows_->read(key_, value_, topic.name, raw, decoded, topic.history);
  }));
  if (!read || !*read) return {};
  sink_row& row = **read;
  pass_advice(topic);
  if (raw.headers.empty() && chain_->empty()) {
    to.add(topic.name, partition, raw, std::move(row.key), std::move(row.content));
    return {};
  }
  MOLDAU_TRY_ASSIGN(auto made, make_sink_record(which, std::move(row), header_, errors_));
  if (!made) return {};
  if (chain_->empty()) {
    to.add(*std::move(made));
  } else if (chain_->wants_batches()) {
    untransformed_.emplace_back(std::move(made), which);
  } else {
    MOLDAU_TRY_ASSIGN(auto changed, chain_->apply(*std::move(made), errors_, which));
    if (changed) add_transformed(topic, raw, *std::move(changed), to);
  }
  return {};
}

result<void> sink_pipeline::flush(pending_records& to) {
  if (untransformed_.empty()) return {};
  const result<void> done = chain_->apply_all(untransformed_, errors_);
  for (chained_record& one : untransformed_) {
    if (!done || !one.content) continue;
    add_transformed(topics_.find(one.original.topic)->second, *one.original.original, *std::move(one.content), to);
  }
  untransformed_.clear();
  return done;
}

void sink_pipeline::add_transformed(topic_state& topic, const record_view& raw, record one, pending_records& to) {
  rows_->adapt(raw, one, topic.history);
  pass_advice(topic);
  to.add(std::move(one));
}

void sink_pipeline::pass_advice(topic_state& topic) {
  if (!topic.history.advice.empty()) advise_(std::exchange(topic.history.advice, {}));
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

error sink_pipeline::explain(std::string_view topic, error refusal) const {
  const auto found = topics_.find(topic);
  if (found == topics_.end()) return refusal;
  return rows_->explain(found->second.history, std::move(refusal));
}

}  // namespace moldau::connect
