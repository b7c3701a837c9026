#include "rest_catalog.hpp"

#include <map>
#include <optional>
#include <set>
#include <utility>

#include "core/values/json.hpp"
#include "rest_session.hpp"

namespace moldau::connectors::iceberg {
namespace {

using namespace_levels = std::vector<std::string>;

/// The levels of a table's namespace, and its own name.
std::pair<namespace_levels, std::string> split_table_name(std::string_view name) {
  namespace_levels levels;
  for (std::size_t dot = name.find('.'); dot != std::string_view::npos; dot = name.find('.')) {
    levels.emplace_back(name.substr(0, dot));
    name.remove_prefix(dot + 1);
  }
  return {levels, std::string(name)};
}

class rest_catalog final : public catalog {
 public:
  rest_catalog(connect::properties given, http_options http)
      : given_(std::move(given)), session_({{}, given_}, std::move(http)) {}

  result<connect::properties> properties() override {
    MOLDAU_TRY(configure());
    return merged_;
  }

  result<value> load_table(const std::string& name, snapshot_scope scope) override {
    MOLDAU_TRY(configure());
    auto loaded = call("load the table " + name, "GET",
                       table_path(name) + (scope == snapshot_scope::refs ? "?snapshots=refs" : ""));
    if (loaded) table_tokens_[name] = (*loaded)["config"]["token"].text();
    return loaded;
  }

  result<void> create_table(const std::string& name, const value& request) override {
    MOLDAU_TRY(configure());
    const namespace_levels levels = split_table_name(name).first;
    std::vector<value> prefix;
    std::string refusal;
    for (const std::string& level : levels) {
      prefix.emplace_back(level);
      const auto made = call("create the namespace of " + name, "POST", root_ + "/namespaces",
                             value::map({{"namespace", value::array(prefix)}}));
      if (!made && made.error().retriable()) return std::unexpected(made.error());
      // The user may lack the right to create a namespace that exists.
      if (!made && made.error().code != commit_conflict) refusal = ". " + made.error().message;
    }
    const auto made = call("create the table " + name, "POST", namespace_path(levels) + "/tables", request);
    if (made || made.error().code == commit_conflict) return {};
    if (made.error().code == bad_request) return fail(bad_request, made.error().message + refusal);
    return made.error().retriable() ? std::unexpected(made.error()) : fatal(made.error().message + refusal);
  }

  result<void> update_table(const std::string& name, const value& request) override {
    MOLDAU_TRY(configure());
    MOLDAU_TRY(call("commit to the table " + name, "POST", table_path(name), request, table_tokens_[name]));
    return {};
  }

  result<table_listing> list_tables() override {
    MOLDAU_TRY(configure());
    table_listing out;
    std::set<namespace_levels> seen;
    for (std::vector<namespace_levels> pending(1); !pending.empty();) {
      const namespace_levels parent = std::move(pending.back());
      pending.pop_back();
      const std::string query = parent.empty() ? "" : "?parent=" + joined(parent);
      MOLDAU_TRY_ASSIGN(const auto children,
                        list(root_ + "/namespaces" + query, "namespaces", !parent.empty(), out.refusal));
      for (const value& child : children) {
        namespace_levels levels;
        for (const value& level : child.items()) levels.emplace_back(level.text());
        if (!levels.empty() && seen.insert(levels).second) pending.push_back(levels);
      }
      if (parent.empty()) continue;
      std::string prefix;
      for (const std::string& level : parent) prefix.append(level).append(".");
      MOLDAU_TRY_ASSIGN(const auto tables, list(namespace_path(parent) + "/tables", "identifiers", true, out.refusal));
      for (const value& table : tables) out.names.push_back(prefix + std::string(table["name"].text()));
    }
    return out;
  }

 private:
  result<void> configure() {
    if (!root_.empty()) return {};
    const connect::settings with({}, given_);
    const std::string warehouse(connect::detail::trim(with.text("warehouse")));
    const std::string path = "/v1/config" + (warehouse.empty() ? "" : "?warehouse=" + url_part(warehouse));
    const auto config = call("send its configuration", "GET", path);
    if (!config) return config.error().retriable() ? std::unexpected(config.error()) : fatal(config.error().message);
    add_properties(merged_, (*config)["defaults"]);
    for (const auto& [name, text] : given_) merged_[name] = text;
    add_properties(merged_, (*config)["overrides"]);
    session_.follow_uri(merged_["uri"], path);
    // Catalogs send these two encoded, or not.
    const auto encoded = [](const std::string& text) {
      return text.contains('%') ? url_path(form_decoded(text)) : url_path(text);
    };
    if (const auto found = merged_.find("namespace-separator"); found != merged_.end())
      separator_ = encoded(found->second);
    const std::string& prefix = merged_["prefix"];
    root_ =
        prefix.empty() ? "/v1" : "/v1/" + (prefix.contains('%') && is_header_value(prefix) ? prefix : encoded(prefix));
    return {};
  }

  result<value> call(const std::string& action, const char* method, const std::string& path, const value& request = {},
                     const std::string& table_token = {}) {
    std::string body;
    if (!request.is_null()) {
      MOLDAU_TRY_ASSIGN(body, json_text(request));
    }
    MOLDAU_TRY_ASSIGN(const http_response response, session_.send(method, path, body, table_token));
    if (!response.is_success()) return std::unexpected(session_.explain(action, response));
    // The responses to updates are large, and aren't used.
    return request.is_null() ? parse_response(response) : value();
  }

  static result<value> parse_response(const http_response& response) {
    auto json = values::parse_json(response.body);
    if (json && json->kind() == value_kind::map) return json;
    return fatal("The catalog's response isn't a JSON object. Check iceberg.catalog.uri");
  }

  /// The items of all pages. With `may_be_gone`, a missing namespace has none. A forbidden one sets `refusal`.
  result<std::vector<value>> list(const std::string& path, std::string_view member, bool may_be_gone,
                                  std::optional<error>& refusal) {
    std::vector<value> out;
    for (std::string token;;) {
      const std::string page_path =
          token.empty() ? path : path + (path.contains('?') ? "&" : "?") + "pageToken=" + url_part(token);
      MOLDAU_TRY_ASSIGN(const http_response response, session_.send("GET", page_path));
      if (!response.is_success()) {
        const error why = session_.explain("list its tables", response);
        if (response.status == 403) refusal = why;
        if (response.status == 403 || (may_be_gone && why.code == errc::not_found)) return out;
        return std::unexpected(why);
      }
      MOLDAU_TRY_ASSIGN(const value page, parse_response(response));
      out.insert(out.end(), page[member].items().begin(), page[member].items().end());
      const std::string_view next = page["next-page-token"].text();
      if (next.empty() || next == token) return out;
      token = next;
    }
  }

  [[nodiscard]] std::string joined(const namespace_levels& levels) const {
    std::string out;
    for (const std::string& level : levels) out.append(out.empty() ? "" : separator_).append(url_part(level));
    return out;
  }
  [[nodiscard]] std::string namespace_path(const namespace_levels& levels) const {
    return root_ + "/namespaces/" + joined(levels);
  }
  [[nodiscard]] std::string table_path(const std::string& name) const {
    const auto [levels, table] = split_table_name(name);
    return namespace_path(levels) + "/tables/" + url_part(table);
  }

  connect::properties given_;
  rest_session session_;
  connect::properties merged_;
  /// The tokens that the catalog has sent with its tables.
  std::map<std::string, std::string> table_tokens_;
  /// "/v1" and the catalog's prefix; empty until its configuration has been read.
  std::string root_;
  std::string separator_ = "%1F";
};

}  // namespace

std::unique_ptr<catalog> make_rest_catalog(connect::properties given, http_options http) {
  return std::make_unique<rest_catalog>(std::move(given), std::move(http));
}

}  // namespace moldau::connectors::iceberg
