#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "core/schema/avro_codec.hpp"
#include "core/schema/findings.hpp"

namespace moldau::schema::avro {
namespace {

/// Reasons end with the name that Avro's Java library gives them, because tools and people search for it.
class resolution_check {
 public:
  void check(const type& reader, const type& writer, std::string_view name = {}) {
    const findings::place here(found, name);
    found.budget.spend((reader.branches.size() + reader.aliases.size()) / 8);
    if (found.budget.is_exhausted()) return;
    if (writer.kind == kind::union_of) {
      for (const type* each : writer.branches) check(reader, *each);
    } else if (reader.kind == kind::union_of) {
      const type* const branch = matching_branch(reader, writer);
      if (branch == nullptr)
        return found.add(fmt::format("the reader's union has no branch for {} (MISSING_UNION_BRANCH)", writer.label()));
      check(*branch, writer);
    } else if (!is_resolvable(reader, writer)) {
      found.add(mismatch_reason(reader, writer));
    } else if (reader.items != nullptr) {
      check(*reader.items, *writer.items);
    } else if (!reader.name.empty() && seen_.emplace(&reader, &writer).second) {
      check_members(reader, writer);
    }
  }

  findings found;

 private:
  static std::string mismatch_reason(const type& reader, const type& writer) {
    if (reader.scale && writer.scale && reader.scale != writer.scale) {
      return fmt::format("the writer's decimal has scale {}, the reader's {}", *writer.scale, *reader.scale);
    }
    if (reader.kind == kind::fixed && writer.kind == kind::fixed && reader.size_bytes != writer.size_bytes) {
      return fmt::format("the writer's fixed has {} bytes, the reader's {} (FIXED_SIZE_MISMATCH)", writer.size_bytes,
                         reader.size_bytes);
    }
    return fmt::format(
        "the writer's {} can't be read as {}{}", writer.label(), reader.label(),
        reader.kind == writer.kind ? "; a renamed type needs an alias (NAME_MISMATCH)" : " (TYPE_MISMATCH)");
  }

  void check_members(const type& reader, const type& writer) {
    found.budget.spend(reader.fields.size() + writer.symbols.size());
    for (const field& each : reader.fields) {
      if (const auto source = matching_field(each, writer)) {
        check(*each.type, *writer.fields[*source].type, each.name.text());
      } else if (!each.default_json) {
        found.add(fmt::format(
            "the reader's field '{}' has no default, and the writer lacks it (READER_FIELD_MISSING_DEFAULT_VALUE)",
            each.name.text()));
      }
    }
    if (!reader.properties["default"].is_null()) return;
    for (const std::string& symbol : writer.symbols) {
      if (!reader.position_of(symbol))
        found.add(fmt::format("the reader's enum lacks the symbol {} (MISSING_ENUM_SYMBOLS)", symbol));
    }
  }

  std::set<std::pair<const type*, const type*>> seen_;
};

}  // namespace

bool is_resolvable(const type& reader, const type& writer) {
  // The same bytes would be another number.
  if (reader.scale && writer.scale && reader.scale != writer.scale) return false;
  if (reader.kind == writer.kind) {
    return reader.size_bytes == writer.size_bytes &&
           (reader.short_label() == writer.short_label() || std::ranges::count(reader.aliases, writer.name) > 0);
  }
  const auto is_text = [](kind of) { return of == kind::string || of == kind::bytes; };
  if (is_text(reader.kind) && is_text(writer.kind)) return true;
  return writer.kind >= kind::int32 && writer.kind < reader.kind && reader.kind <= kind::float64;
}

const type* matching_branch(const type& reader, const type& writer) {
  if (const auto same = reader.position_of(writer.label()); same && reader.branches[*same]->kind == writer.kind) {
    return reader.branches[*same];
  }
  const auto found =
      std::ranges::find_if(reader.branches, [&](const type* each) { return is_resolvable(*each, writer); });
  return found == reader.branches.end() ? nullptr : *found;
}

std::optional<std::size_t> matching_field(const field& reader, const type& writer) {
  auto found = writer.position_of(reader.name.text());
  for (std::size_t i = 0; !found && i < reader.aliases.size(); ++i) found = writer.position_of(reader.aliases[i]);
  return found;
}

std::vector<std::string> incompatibilities(const type& reader, const type& writer) {
  resolution_check walk;
  walk.check(reader, writer);
  return walk.found.take();
}

}  // namespace moldau::schema::avro
