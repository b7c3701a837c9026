#include <optional>
#include <utility>

#include "core/schema/definitions.hpp"
#include "core/schema/formats/exact_values.hpp"
#include "core/schema/formats/examples.hpp"
#include "core/schema/formats/formats.hpp"
#include "core/schema/formats/json_document.hpp"
#include "core/schema/limits.hpp"
#include "core/values/json.hpp"

namespace moldau::schema {

using connect::value;

namespace {

class json_schema final : public parsed_schema {
 public:
  explicit json_schema(std::unique_ptr<json::document> parsed) : document_(std::move(parsed)) {}

  format type() const override { return format::json; }
  std::string text(bool normalize) const override {
    const value& root = *document_->root().json;
    return values::to_json(normalize ? with_sorted_members(root) : root);
  }
  std::string record_name() const override { return std::string(document_->root()["title"].text()); }
  result<void> check_new() const override { return document_->check(); }
  std::vector<std::string> incompatibilities(const parsed_schema& writer) const override {
    return json::incompatibilities(*document_, *dynamic_cast<const json_schema&>(writer).document_);
  }

  std::string example_json() const override { return json::example_json(*document_); }

  result<std::string> to_json(bytes_view payload) override {
    MOLDAU_TRY_ASSIGN(const value parsed, values::parse_json(as_text(payload)));
    return values::to_json(parsed);
  }
  result<void> from_json(std::string_view text, std::string_view, std::string& to) override {
    MOLDAU_TRY_ASSIGN(const value parsed, values::parse_json(text));
    MOLDAU_TRY(json::validate(*document_, parsed));
    return values::append_json(to, parsed);
  }

  result<connect::typed_value> to_connect(bytes_view payload, const connect_options& options) override {
    return to_value(payload, options, nullptr);
  }
  result<connect::typed_value> to_value(bytes_view payload, const connect_options& options, bool* has_undeclared) {
    if (!plan()) return std::unexpected(plan().error());
    MOLDAU_TRY_ASSIGN(const value parsed, values::parse_json(as_text(payload)));
    if (options.validates_json) MOLDAU_TRY(json::validate(*document_, parsed));
    MOLDAU_TRY_ASSIGN(value converted,
                      json::to_connect(*document_, *plan(), parsed, as_text(payload), options, has_undeclared));
    return connect::typed_value{.schema = plan()->shape, .value = std::move(converted)};
  }
  result<void> from_connect(const connect::schema& shape, const value& from, const connect_options& options,
                            std::string& to) override {
    const std::size_t start = to.size();
    MOLDAU_TRY_ASSIGN(const bool has_union, json::from_connect(shape, from, options, to));
    if (!options.validates_json && !has_union) return {};
    const std::string_view text = std::string_view(to).substr(start);
    MOLDAU_TRY_ASSIGN(const value written, values::parse_json(text));
    if (options.validates_json) MOLDAU_TRY(json::validate(*document_, written));
    if (!has_union || !plan()) return {};
    // JSON doesn't name a union's branch, so a reader must be able to tell it from the value.
    MOLDAU_TRY_ASSIGN(const value read, json::to_connect(*document_, *plan(), written, text, {}));
    if (json::keeps_branches(from, read)) return {};
    return invalid_data("the value of a union would be read as another of its branches");
  }

  const result<json::connect_plan>& plan() {
    if (!plan_) plan_ = json::make_connect_plan(*document_);
    return *plan_;
  }

 private:
  std::unique_ptr<json::document> document_;
  std::optional<result<json::connect_plan>> plan_;
};

}  // namespace

result<exact_json> exact_json_value(parsed_schema& json, bytes_view payload) {
  exact_json out;
  MOLDAU_TRY_ASSIGN(out.content, dynamic_cast<json_schema&>(json).to_value(payload, {}, &out.has_undeclared));
  return out;
}

result<connect::schema> json_schema_shape(parsed_schema& json) {
  const auto& plan = dynamic_cast<json_schema&>(json).plan();
  if (!plan) return std::unexpected(plan.error());
  return plan->shape;
}

parse_result parse_json_schema(std::string_view text, std::span<const dependency> dependencies) {
  MOLDAU_TRY_ASSIGN(auto parsed, json::document::parse(text, dependencies));
  return std::make_unique<json_schema>(std::move(parsed));
}

}  // namespace moldau::schema
