#include "table_writer.hpp"

#include <utility>

namespace moldau::connectors::clickhouse {

std::string position_text(const connect::record& one) {
  return one.original_topic + "-" + std::to_string(one.original_partition) + " offset " +
         std::to_string(one.original_offset);
}

table_writer::table_writer(server& on, const sink_options& options, connect::sink_context& context,
                           table_definition table)
    : server_(on),
      options_(options),
      context_(context),
      table_(std::move(table)),
      rows_(table_.columns, options.rows) {}

result<bool> table_writer::refresh() {
  MOLDAU_TRY_ASSIGN(table_definition now, read_table(server_, table_.name));
  if (options_.is_exactly_once && now.engine_clause != table_.engine_clause) {
    MOLDAU_TRY(check_deduplication(server_, now));
  }
  const bool has_changed = !now.has_columns_of(table_);
  table_ = std::move(now);
  if (has_changed) rows_ = row_writer(table_.columns, options_.rows);
  return has_changed;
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
    if (auto done = rows_.append(body_, one->value, out.unknown_fields); !done) {
      out.misfits.emplace_back(&one, std::move(done.error().message));
    }
  }
  // Nothing is left out because of an outdated definition. Without a header, the server wouldn't notice a new type.
  needs_refresh_ = !out.misfits.empty() || !out.unknown_fields.empty() || !has_header();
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
    context_.log(
        connect::severity::warning,
        "The field " + name + " isn't written, because " + table_.name.sql() +
            " has no such column. Set clickhouseSettings=input_format_skip_unknown_fields=0 to refuse such records");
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
