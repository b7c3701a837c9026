#include <map>
#include <utility>

#include "core/base/assert.hpp"
#include "core/schema/formats/described_type.hpp"

namespace moldau::schema {
namespace {

std::vector<std::string> resolved_labels(const avro::type& of) {
  switch (of.kind) {
    case avro::kind::int64:
      return {"int"};
    case avro::kind::float32:
      return {"int", "long"};
    case avro::kind::float64:
      return {"int", "long", "float"};
    case avro::kind::string:
      return {"bytes"};
    case avro::kind::bytes:
      return {"string"};
    default:
      std::vector<std::string> out;
      out.reserve(of.aliases.size());
      for (const std::string& alias : of.aliases) out.push_back(alias.substr(alias.rfind('.') + 1));
      return out;
  }
}

class avro_describer {
 public:
  explicit avro_describer(type_description& to) : to_(to) {}

  const described_type* describe(const avro::connect_plan& plan) {
    const avro::type& of = *plan.avro;
    if (of.kind == avro::kind::union_of && of.is_simple_union()) {
      for (const avro::connect_plan& branch : plan.children) {
        if (branch.avro->kind != avro::kind::null || plan.children.size() == 1) return describe(branch);
      }
    }
    if (!plan.shape) return open_records_.at(&of);
    described_type& out = to_.types.emplace_back(
        described_type{.shape = plan.shape, .label = std::string(of.short_label()), .aliases = resolved_labels(of)});
    if (of.kind == avro::kind::record) {
      add_fields(plan, out);
    } else if (of.kind == avro::kind::union_of && !of.is_simple_union() && plan.kind != connect::value_kind::decimal) {
      add_branches(plan, out);
    } else if (of.items != nullptr) {
      out.kind = plan.kind == connect::value_kind::map ? described_kind::map : described_kind::list;
      out.items = describe(plan.children.back());
    }
    MOLDAU_ASSERT(out.fields.size() == out.shape.field_count());
    return &out;
  }

 private:
  void add_fields(const avro::connect_plan& plan, described_type& to) {
    to.kind = described_kind::record;
    to_.is_generated |= !plan.avro->properties["connect.name"].is_null();
    open_records_[plan.avro] = &to;
    for (const avro::connect_plan& child : plan.children) {
      const avro::field& field = plan.avro->fields[to.fields.size()];
      auto when_absent = child.shape ? child.shape.default_value() : std::nullopt;
      if (!when_absent && field.default_json) when_absent.emplace();
      to.fields.push_back({.name = std::string(field.name.text()),
                           .type = describe(child),
                           .aliases = field.aliases,
                           .when_absent = std::move(when_absent)});
    }
  }

  void add_branches(const avro::connect_plan& plan, described_type& to) {
    to.kind = described_kind::avro_union;
    for (const avro::connect_plan& branch : plan.children) {
      if (branch.avro->kind == avro::kind::null) continue;
      to.fields.push_back({.name = std::string(plan.shape.field_name(to.fields.size())),
                           .type = describe(branch),
                           .aliases = resolved_labels(*branch.avro)});
    }
  }

  type_description& to_;
  std::map<const avro::type*, const described_type*> open_records_;
};

}  // namespace

std::shared_ptr<const type_description> describe_avro(const avro::connect_plan& exact_plan) {
  auto out = std::make_shared<type_description>();
  avro_describer(*out).describe(exact_plan);
  return out;
}

}  // namespace moldau::schema
