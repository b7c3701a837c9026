#include "table_writer.hpp"

#include <algorithm>
#include <utility>

#include "changes.hpp"
#include "common/task_note.hpp"
#include "core/values/copy_marks.hpp"

namespace moldau::connectors::clickhouse {
namespace {

table_definition with_roles(table_definition table, const sink_options& options) {
  if (options.rows.keeps_types) assign_roles(table);
  return table;
}

}  // namespace

std::string position_text(const connect::record& one) {
  return one.original_topic + "-" + std::to_string(one.original_partition) + " offset " +
         std::to_string(one.original_offset);
}

table_writer::table_writer(server& on, const sink_options& options, connect::sink_context& context,
                           table_definition table)
    : server_(on),
      options_(options),
      context_(context),
      table_(with_roles(std::move(table), options)),
      rows_(table_.columns, options.rows) {}

result<bool> table_writer::refresh() {
  MOLDAU_TRY_ASSIGN(table_definition now, read_table(server_, table_.name));
  if (options_.is_exactly_once && now.engine_clause != table_.engine_clause) {
    MOLDAU_TRY(check_deduplication(server_, now));
  }
  now = with_roles(std::move(now), options_);
  const bool has_changed = !now.has_columns_of(table_);
  table_ = std::move(now);
  if (!has_changed) return false;
  rows_ = row_writer(table_.columns, options_.rows);
  for (const column& one : table_.columns) {
    if (logged_fields_.erase(one.name) > 0) task_note(context_).warn(one.name + " in " + table_.name.sql(), "");
  }
  return true;
}

std::optional<insert_request> table_writer::prepare(std::span<queued_record> records) {
  if (needs_refresh_) return std::nullopt;
  encode(records);
  if (needs_refresh_ || body_.empty()) return std::nullopt;
  insert_request out = request_without_rows();
  out.rows = body_;
  return out;
}

result<void> table_writer::insert(std::span<queued_record> records, const std::string& token,
                                  std::optional<error> failure) {
  while (true) {
    const encoded_batch batch = encode(records);
    if (needs_refresh_) {
      MOLDAU_TRY_ASSIGN(const bool has_changed, refresh());
      if (has_changed) continue;
    }
    MOLDAU_TRY(report(batch));
    if (body_.empty()) return {};
    auto sent = failure ? std::unexpected(*std::exchange(failure, std::nullopt)) : send(body_, token);
    if (!sent && sent.error().code == suspected_rows) sent = send_after_probe(token);
    if (sent || sent.error().retriable()) return sent;
    MOLDAU_TRY_ASSIGN(const bool has_changed, refresh());
    if (!has_changed) return sent;
  }
}

table_writer::encoded_batch table_writer::encode(std::span<queued_record> records) {
  encoded_batch out;
  body_.clear();
  for (queued_record& one : records) {
    if (one.is_reported) continue;
    if (options_.rows.keeps_types && !table_.replaces_rows() &&
        std::ranges::count(one->headers, values::resent_header, &connect::header::name) > 0) {
      out.lost_changes.insert(lost_change::resent_row);
      continue;
    }
    if (auto done = rows_.append(body_, one->value, out.unknown_fields, one->key); !done) {
      out.misfits.emplace_back(&one, std::move(done.error().message));
    }
  }
  out.lost_changes.merge(rows_.take_lost_changes());
  // Nothing is left out because of an outdated definition. Without a header, the server wouldn't notice a new type.
  needs_refresh_ = !out.misfits.empty() || !out.unknown_fields.empty() || !out.lost_changes.empty() || !has_header();
  return out;
}

result<void> table_writer::report(const encoded_batch& batch) {
  for (const auto& [one, reason] : batch.misfits) {
    const std::string message = position_text(**one) + " can't be written to " + table_.name.sql() + ": " + reason;
    const auto reported = context_.report(**one, {errc::invalid_record, message});
    // The caller would take an invalid record for the server's refusal of the batch.
    if (!reported) return connect::fatal(reported.error().message);
    one->is_reported = true;
  }
  for (const std::string& name : batch.unknown_fields) {
    if (logged_fields_.size() >= 1000 || !logged_fields_.insert(name).second) continue;
    const std::string start =
        "The field " + name + " isn't written, because " + table_.name.sql() + " has no such column. ";
    if (options_.rows.keeps_types && has_reported_) {
      task_note(context_).warn(name + " in " + table_.name.sql(),
                               start + "Add the column, or drop the field with the transform ReplaceField");
    } else {
      context_.log(connect::severity::warning,
                   start + "Set clickhouseSettings=input_format_skip_unknown_fields=0 to refuse such records");
    }
  }
  has_reported_ = true;
  for (const lost_change lost : batch.lost_changes) {
    if (!reported_changes_.insert(lost).second) continue;
    task_note(context_).warn("lost change " + std::to_string(std::to_underlying(lost)) + " of " + table_.name.sql(),
                             describe(lost, table_));
  }
  return {};
}

result<void> table_writer::send_after_probe(const std::string& token) {
  auto sent = send({}, token + "-probe");
  if (!sent) return sent.error().retriable() ? sent : connect::fatal(sent.error().message);
  sent = send(body_, token);
  return sent || sent.error().code != suspected_rows ? sent : connect::bad_data(sent.error().message);
}

insert_request table_writer::request_without_rows() const {
  std::string names;
  for (const std::string& name : rows_.column_names()) names += (names.empty() ? "" : ",") + quote_name(name);
  std::string format = has_header() ? "RowBinaryWithNamesAndTypes" : "RowBinaryWithDefaults";
  if (has_header() && rows_.has_defaults()) format += "AndDefaults";
  insert_request out{.statement = "INSERT INTO " + table_.name.sql() + " (" + names + ") FORMAT " + format,
                     .header = has_header() ? rows_.header() : "",
                     .rows = {},
                     .settings = {}};
  if (rows_.has_json()) out.settings.emplace("input_format_binary_read_json_as_string", "1");
  return out;
}

result<void> table_writer::send(std::string_view rows, const std::string& token) {
  insert_request request = request_without_rows();
  request.settings.emplace(token_setting, token);
  return server_.insert(request.statement, {request.header, rows}, std::move(request.settings));
}

}  // namespace moldau::connectors::clickhouse
