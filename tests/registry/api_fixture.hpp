#pragma once

#include <fmt/format.h>

#include <optional>
#include <string>
#include <vector>

#include "core/http/router.hpp"
#include "core/http/target.hpp"
#include "core/schema/definitions.hpp"
#include "core/values/json.hpp"
#include "samples.hpp"
#include "server/registry/api.hpp"
#include "server/registry/rights.hpp"

namespace moldau::registry_tests {

/// The REST API without a server or a broker.
class RegistryApi : public ::testing::Test {
 protected:
  /// The response's body, or its error code.
  std::string call(http::method verb, std::string_view target, std::string body = {}) {
    const auto where = http::parse_target(target);
    for (const auto routes : {registry::read_routes(), registry::write_routes(), registry::setting_routes()}) {
      for (const registry::api_route& route : routes) {
        http::router one;
        one.add(route.verb, route.pattern,
                [](const http::request&) -> rt::task<http::response> { co_return http::response(); });
        const auto match = one.find(verb, where->segments);
        if (match.found == nullptr) continue;
        const http::request request{.verb = verb,
                                    .path = where->path,
                                    .query = where->query,
                                    .headers = headers_,
                                    .parameters = match.parameters,
                                    .body = std::move(body)};
        if (rights_ && !registry::check_rights(route, state_, request, *rights_)) return "40301";
        const auto reply = route.handler(state_, request, rights_.value_or(registry::subject_rights()));
        message_ = reply ? reply->warning : reply.error().message;
        if (!reply) return std::to_string(static_cast<int>(reply.error().code));
        if (!reply->records.empty()) append(registry::highest_id_record(state_.highest_id()));
        for (const registry::log_record& each : reply->records) append(each);
        return reply->body;
      }
    }
    return "404";
  }

  /// The id, or the error code.
  std::string add(const std::string& subject, const schema::definition& schema, std::string_view query = "") {
    const std::string body = call(http::method::post, "/subjects/" + subject + "/versions" + std::string(query),
                                  schema::definition_json(schema));
    return body.starts_with('{') ? values::to_json(must(values::parse_json(body))["id"]) : body;
  }

  void append(const registry::log_record& record) {
    must(state_.apply(record));
    std::erase_if(log_, [&](const registry::log_record& old) { return old.key == record.key; });
    if (record.value) log_.push_back(record);
  }

  /// Reads the fully compacted topic anew.
  void restart() {
    state_ = {};
    for (const registry::log_record& each : log_) must(state_.apply(each));
  }

  /// A first version as another registry stored it. `more` holds further members.
  void store_version(const std::string& subject, int id, const schema::definition& schema, std::string_view more = "") {
    append({fmt::format(R"({{"keytype":"SCHEMA","subject":"{}","version":1,"magic":1}})", subject),
            fmt::format(R"({{"id":{},{}{})", id, more, schema::definition_json(schema).substr(1))});
  }

  std::string member_of(std::string_view target, std::string_view name) {
    return values::to_json(must(values::parse_json(call(http::method::get, target)))[name]);
  }

  const schema::definition first_{.text = avro_record(R"({"name":"a","type":"int"})")};
  const schema::definition second_{.text = avro_record("")};
  const schema::definition third_{.text = avro_record(R"({"name":"a","type":"string","default":""})")};
  std::vector<http::name_value> headers_;
  /// Set it to check each request.
  std::optional<registry::subject_rights> rights_;
  /// The last refusal or warning.
  std::string message_;
  registry::store state_;
  std::vector<registry::log_record> log_;
};

}  // namespace moldau::registry_tests
