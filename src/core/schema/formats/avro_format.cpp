#include <optional>
#include <utility>

#include "core/schema/formats/avro_connect.hpp"
#include "core/schema/formats/exact_values.hpp"
#include "core/schema/formats/examples.hpp"
#include "core/schema/formats/formats.hpp"
#include "core/schema/formats/variants.hpp"
#include "core/values/json.hpp"

namespace moldau::schema {

using connect::value;

namespace {

class avro_schema final : public parsed_schema {
 public:
  explicit avro_schema(std::unique_ptr<const avro::type_tree> types)
      : types_(std::move(types)), root_(types_->root()) {}

  [[nodiscard]] const avro::type_tree& types() const { return *types_; }

  format type() const override { return format::avro; }
  std::string text(bool normalize) const override { return types_->print(normalize); }
  std::string record_name() const override {
    for (const avro::type* each : root_.branches) {
      if (each->kind == avro::kind::record && root_.is_simple_union()) return each->name;
    }
    return root_.name;
  }
  result<void> check_new() const override { return types_->check_defaults(); }
  std::vector<std::string> incompatibilities(const parsed_schema& writer) const override {
    return avro::incompatibilities(root_, dynamic_cast<const avro_schema&>(writer).root_);
  }

  std::string example_json() const override { return is_anything() ? "{}" : avro::example_json(root_); }

  result<std::string> to_json(bytes_view payload) override {
    MOLDAU_TRY_ASSIGN(const value decoded, avro::decode(root_, root_, payload, avro::notation::json));
    return values::to_json(is_anything() ? avro::from_anything(decoded) : decoded);
  }
  result<void> from_json(std::string_view json, std::string_view, std::string& to) override {
    MOLDAU_TRY_ASSIGN(const value parsed, values::parse_json(json));
    return encode(parsed, {.from = avro::notation::json}, to);
  }

  result<connect::typed_value> to_connect(bytes_view payload, const connect_options& options) override {
    if (is_anything()) {
      MOLDAU_TRY_ASSIGN(const value decoded, avro::decode(root_, root_, payload, avro::notation::native));
      return connect::typed_value{.value = avro::from_anything(decoded)};
    }
    if (!plan_) plan_ = avro::make_connect_plan(root_, options);
    if (!*plan_) return std::unexpected(plan_->error());
    MOLDAU_TRY_ASSIGN(value decoded, avro::decode_for_connect(**plan_, payload, options));
    return connect::typed_value{.schema = (*plan_)->shape, .value = std::move(decoded)};
  }
  result<void> from_connect(const connect::schema&, const value& from, const connect_options& options,
                            std::string& to) override {
    return encode(
        from, {.scrubs_names = options.scrubs_names, .replaces_null = options.replaces_null, .refuses_ambiguity = true},
        to);
  }

 private:
  [[nodiscard]] bool is_anything() const { return root_.name == avro::anything_name; }

  result<void> encode(const value& from, const avro::encode_options& options, std::string& to) const {
    MOLDAU_TRY_ASSIGN(const value written, is_anything() ? avro::to_anything(from) : from);
    return avro::encode(root_, written, options, to);
  }

  std::unique_ptr<const avro::type_tree> types_;
  const avro::type& root_;
  std::optional<result<avro::connect_plan>> plan_;
};

}  // namespace

const avro::type& avro_root_of(const parsed_schema& avro) {
  return dynamic_cast<const avro_schema&>(avro).types().root();
}

result<std::string> resolved_avro_text(const parsed_schema& avro, bool normalize) {
  return dynamic_cast<const avro_schema&>(avro).types().print_resolved(normalize);
}

result<void> from_avro_json(const parsed_schema& avro, std::string_view json, std::string& to) {
  MOLDAU_TRY_ASSIGN(const value parsed, values::parse_json(json));
  return avro::encode(avro_root_of(avro), parsed, {.from = avro::notation::avro_json}, to);
}

parse_result parse_avro(std::string_view text, std::span<const dependency> dependencies) {
  MOLDAU_TRY_ASSIGN(auto types, avro::type_tree::parse(text, dependencies));
  return std::make_unique<avro_schema>(std::move(types));
}

}  // namespace moldau::schema
