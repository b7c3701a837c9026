#include "server/http_produce/responses.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "core/values/iso_time.hpp"
#include "core/values/json.hpp"

namespace moldau::http_produce {
namespace {

using connect::value;
using json_entries = std::vector<value::entry>;

/// An error of the whole request has no line end.
constexpr const char* v3_report_end = "\r\n";

value json_sentence(std::string_view text) {
  std::string quoted;
  // This repairs text that isn't UTF-8.
  values::append_json_string(quoted, text);
  return values::parse_json(quoted).value_or(value());
}

json_entries failure_entries(const refusal& why) {
  return {{"error_code", static_cast<std::int32_t>(why.code)}, {"message", json_sentence(why.message)}};
}

value plain_report(const record& of) {
  if (of.failure) return value::map(failure_entries(*of.failure));
  return value::map({{"topic", of.delivered.topic},
                     {"partition", of.delivered.partition.value()},
                     {"offset", of.delivered.offset.value()},
                     {"timestamp", of.delivered.timestamp_ms}});
}

value v2_report(const record& of) {
  if (!of.failure) {
    return value::map({{"partition", of.delivered.partition.value()},
                       {"offset", of.delivered.offset.value()},
                       {"error_code", nullptr},
                       {"error", nullptr}});
  }
  const error_code code = of.failure->code == error_code::retriable ? error_code::retriable : error_code::failed;
  return value::map({{"partition", nullptr},
                     {"offset", nullptr},
                     {"error_code", static_cast<std::int32_t>(code)},
                     {"error", json_sentence(of.failure->message)}});
}

void add_v3_field(json_entries& to, const char* name, const record_field& of) {
  if (of.type.empty()) return;
  json_entries out = {{"type", of.type}, {"size", static_cast<std::int64_t>(of.data ? of.data->size() : 0)}};
  if (of.used) {
    out.emplace_back("subject", json_sentence(of.used->subject));
    out.emplace_back("schema_id", of.used->id);
    if (of.used->version) out.emplace_back("schema_version", *of.used->version);
  }
  to.emplace_back(name, value::map(out));
}

value v3_report(const record& of, std::string_view cluster_id, bool is_batch) {
  json_entries out;
  if (of.failure) {
    out = failure_entries(*of.failure);
  } else {
    out = {{"cluster_id", cluster_id},
           {"topic_name", of.delivered.topic},
           {"partition_id", of.delivered.partition.value()},
           {"offset", of.delivered.offset.value()},
           {"timestamp", values::format_iso_time(of.delivered.timestamp_ms)}};
    if (!is_batch) out.emplace(out.begin(), "error_code", std::int32_t{200});
    add_v3_field(out, "key", of.key);
    add_v3_field(out, "value", of.value);
  }
  if (is_batch) out.emplace(out.begin(), "id", of.entry_id);
  return value::map(out);
}

std::string v2_body(const std::vector<record>& records) {
  std::vector<value> reports;
  reports.reserve(records.size());
  for (const record& one : records) reports.push_back(v2_report(one));
  const auto id_of = [](const record_field& of) { return of.used ? value(of.used->id) : value(); };
  return values::to_json(value::map({{"offsets", value::array(reports)},
                                     {"key_schema_id", id_of(records.front().key)},
                                     {"value_schema_id", id_of(records.front().value)}}));
}

std::string v3_batch_body(const std::vector<record>& records, std::string_view cluster_id) {
  std::vector<value> successes;
  std::vector<value> failures;
  for (const record& one : records) (one.failure ? failures : successes).push_back(v3_report(one, cluster_id, true));
  return values::to_json(value::map({{"successes", value::array(successes)}, {"failures", value::array(failures)}}));
}

}  // namespace

http::response error_response(int code, std::string_view message) {
  return error_response({static_cast<error_code>(code), std::string(message)});
}

http::response error_response(const refusal& why) {
  return {.status = why.status(),
          .content_type = "application/json",
          .body = values::to_json(value::map(failure_entries(why)))};
}

bool has_refused_some_records(const parsed_request& done) {
  const auto may_pass_later = [](const record& one) { return one.failure && one.failure->status() >= 500; };
  const auto failed = static_cast<std::size_t>(std::ranges::count_if(done.records, has_failed));
  return (done.dialect == dialect::plain || done.dialect == dialect::v2) && failed > 0 &&
         failed < done.records.size() && std::ranges::none_of(done.records, may_pass_later);
}

http::response nothing_written_response(const parsed_request& refused, const refusal& why) {
  http::response out = error_response(why);
  // syslog-ng sends a batch again for ever after 413, and drops it after 422.
  if (refused.has_lines && why.code == error_code::too_large) out.status = 422;
  return out;
}

http::response produce_response(const parsed_request& done, std::string_view cluster_id) {
  http::response out{.content_type = "application/json"};
  for (const record& one : done.records) {
    // The highest, so that a sender retries if any record may succeed later.
    if (one.failure) out.status = std::max(out.status, one.failure->status());
  }
  // After any other status, a shipper would send the written records again.
  if (has_refused_some_records(done)) {
    const auto is_stored = [](const record& one) { return !one.failure || one.is_dead_letter; };
    // The REST Proxy's clients read each record's report.
    if (done.dialect == dialect::v2 || std::ranges::all_of(done.records, is_stored)) out.status = 200;
  }
  if (done.dialect == dialect::v2) {
    out.content_type = "application/vnd.kafka.v2+json";
    out.body = v2_body(done.records);
  } else if (done.dialect == dialect::v3_batch) {
    out.status = 207;
    out.body = v3_batch_body(done.records, cluster_id);
  } else {
    for (const record& one : done.records) {
      out.body += done.dialect == dialect::v3 ? values::to_json(v3_report(one, cluster_id, false)) + v3_report_end
                                              : values::to_json(plain_report(one)) + "\n";
    }
  }
  return out;
}

bool has_v3_reports(const http::response& response) {
  return response.body.ends_with(v3_report_end);
}

}  // namespace moldau::http_produce
