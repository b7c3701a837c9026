// The texts of a Protobuf file.

#include <algorithm>
#include <map>
#include <set>
#include <tuple>
#include <type_traits>
#include <utility>

#include "core/schema/formats/protobuf_file.hpp"

namespace moldau::schema::protobuf {
namespace {

/// A oneof's fields stay together, at the place of its lowest number.
void sort_fields(pb::DescriptorProto& message) {
  std::map<int, int> lowest;
  for (const pb::FieldDescriptorProto& each : message.field()) {
    if (!each.has_oneof_index()) continue;
    int& known = lowest.try_emplace(each.oneof_index(), each.number()).first->second;
    known = std::min(known, each.number());
  }
  const auto rank = [&](const pb::FieldDescriptorProto* of) {
    return std::pair(of->has_oneof_index() ? lowest[of->oneof_index()] : of->number(), of->number());
  };
  auto& fields = *message.mutable_field();
  std::sort(fields.pointer_begin(), fields.pointer_end(),
            [&](const auto* a, const auto* b) { return rank(a) < rank(b); });
}

void sort_all_fields(pb::DescriptorProto& message) {
  sort_fields(message);
  for (pb::DescriptorProto& nested : *message.mutable_nested_type()) sort_all_fields(nested);
}

/// In the former text, an entry of a map that precedes a real message keeps its position by being printed as a message,
/// with this option as a placeholder.
constexpr std::string_view entry_placeholder = "option no_standard_descriptor_accessor = true;";

/// Returns whether anything may have changed.
bool prepare_printing(pb::DescriptorProto& message, bool normalize) {
  if (normalize) sort_fields(message);
  bool is_changed = normalize || message.options().no_standard_descriptor_accessor();
  if (message.has_options()) message.mutable_options()->clear_no_standard_descriptor_accessor();
  bool precedes_message = false;
  for (int i = message.nested_type_size(); i-- > 0;) {
    pb::DescriptorProto& nested = *message.mutable_nested_type(i);
    if (!nested.options().map_entry()) {
      precedes_message = true;
      is_changed |= prepare_printing(nested, normalize);
    } else if (precedes_message) {
      nested.mutable_options()->clear_map_entry();
      nested.mutable_options()->set_no_standard_descriptor_accessor(true);
      is_changed = true;
    }
  }
  return is_changed;
}

/// Items of equal rank keep their order.
template <typename Item, typename Rank>
void sort_by_rank(pb::RepeatedPtrField<Item>& items, Rank rank, int first = 0) {
  std::multimap<std::invoke_result_t<Rank, const Item&>, Item*> sorted;
  for (int i = first; i < items.size(); ++i) sorted.emplace(rank(items.Get(i)), items.Mutable(i));
  auto place = items.pointer_begin() + first;
  for (const auto& each : sorted) *place++ = each.second;
}

/// Makes the entries of `declared` hold their positions, or with `skips_entries` give them up.
struct entry_placer {
  const std::set<const pb::Descriptor*>& declared;
  const std::set<const pb::Descriptor*>& counted_last;
  bool skips_entries = false;
  /// The full names of the entries that have become ordinary messages.
  std::set<std::string> unfolded = {};

  void place(pb::DescriptorProto& message, const pb::Descriptor& built) {
    bool precedes_message = false;
    std::set<const pb::DescriptorProto*> skipped;
    for (int i = message.nested_type_size(); i-- > 0;) {
      pb::DescriptorProto& nested = *message.mutable_nested_type(i);
      if (counted_last.contains(built.nested_type(i))) {
        skipped.insert(&nested);
      } else if (!nested.options().map_entry()) {
        precedes_message = true;
        place(nested, *built.nested_type(i));
      } else if (precedes_message && declared.contains(built.nested_type(i))) {
        if (skips_entries) {
          skipped.insert(&nested);
        } else {
          nested.mutable_options()->clear_map_entry();
          unfolded.insert(built.nested_type(i)->full_name());
        }
      }
    }
    sort_by_rank(*message.mutable_nested_type(),
                 [&](const pb::DescriptorProto& each) { return skipped.contains(&each); });
  }
};

void sort_reserved_names(pb::RepeatedPtrField<std::string>& names) {
  sort_by_rank(names, [](const std::string& each) { return std::string_view(each); });
}

void make_comparable(pb::EnumDescriptorProto& type, bool normalize) {
  sort_by_rank(*type.mutable_reserved_range(), [](const auto& each) { return each.start(); });
  sort_reserved_names(*type.mutable_reserved_name());
  // The first value is the default.
  if (normalize) sort_by_rank(*type.mutable_value(), [](const auto& each) { return each.number(); }, 1);
}

/// Java's client prints plain fields, then oneofs, then groups.
void make_comparable(pb::DescriptorProto& message, bool normalize) {
  if (normalize) {
    sort_fields(message);
  } else {
    sort_by_rank(*message.mutable_field(), [](const pb::FieldDescriptorProto& each) {
      const bool is_group = each.type() == pb::FieldDescriptorProto::TYPE_GROUP;
      const bool is_in_oneof = each.has_oneof_index() && !each.proto3_optional();
      return std::tuple(is_group && !is_in_oneof, is_in_oneof ? each.oneof_index() : -1, is_group);
    });
  }
  sort_by_rank(*message.mutable_reserved_range(), [](const auto& each) { return each.start(); });
  sort_by_rank(*message.mutable_extension_range(), [](const auto& each) { return each.start(); });
  sort_reserved_names(*message.mutable_reserved_name());
  for (pb::EnumDescriptorProto& each : *message.mutable_enum_type()) make_comparable(each, normalize);
  for (pb::DescriptorProto& each : *message.mutable_nested_type()) make_comparable(each, normalize);
}

/// Java's client drops the mark `weak`, which changes no data.
void sort_imports(pb::FileDescriptorProto& proto) {
  std::map<std::string, bool> is_public;
  for (const std::string& path : proto.dependency()) is_public[path] = false;
  for (const int index : proto.public_dependency()) is_public[proto.dependency(index)] = true;
  proto.clear_dependency();
  proto.clear_public_dependency();
  proto.clear_weak_dependency();
  for (const auto& [path, is_exported] : is_public) {
    if (is_exported) proto.add_public_dependency(proto.dependency_size());
    proto.add_dependency(path);
  }
}

}  // namespace

const pb::FileDescriptor& file::rebuild(const pb::FileDescriptorProto& changed, pb::DescriptorPool& into) const {
  for (const pb::FileDescriptor* each : imports_) {
    pb::FileDescriptorProto imported;
    each->CopyTo(&imported);
    into.BuildFile(imported);
  }
  const pb::FileDescriptor* const built = into.BuildFile(changed);
  return built != nullptr ? *built : *root_;
}

std::string file::print(bool normalize) const {
  pb::DescriptorPool other;
  pb::FileDescriptorProto sorted;
  if (normalize) root_->CopyTo(&sorted);
  for (pb::DescriptorProto& each : *sorted.mutable_message_type()) sort_all_fields(each);
  const auto text = print_in_order(normalize ? rebuild(sorted, other) : *root_);
  return text ? without_aliases(*text) : print_former(normalize);
}

std::string file::print_former(bool normalize) const {
  pb::FileDescriptorProto proto;
  root_->CopyTo(&proto);
  bool is_changed = false;
  for (pb::DescriptorProto& each : *proto.mutable_message_type()) is_changed |= prepare_printing(each, normalize);
  pb::DescriptorPool other;
  const std::string text = (is_changed ? rebuild(proto, other) : *root_).DebugString();
  // No line of a string literal ends like this: the library escapes line ends.
  const std::string line_end = std::string(entry_placeholder) + "\n";
  std::string out;
  std::size_t from = 0;
  for (std::size_t at = 0; (at = text.find(line_end, from)) != std::string::npos; from = at + line_end.size()) {
    out.append(text, from, at - from).append("option map_entry = true;\n");
  }
  return without_aliases(out.append(text, from));
}

std::string file::print_as_declared(protobuf_print_options options) const {
  if (declared_entries_.empty() && counted_last_.empty()) return print(options.normalize);
  pb::FileDescriptorProto proto;
  root_->CopyTo(&proto);
  entry_placer placer{
      .declared = declared_entries_, .counted_last = counted_last_, .skips_entries = options.skips_entries};
  for (int i = 0; i < proto.message_type_size(); ++i) {
    placer.place(*proto.mutable_message_type(i), *root_->message_type(i));
    if (options.normalize) sort_all_fields(*proto.mutable_message_type(i));
  }
  pb::DescriptorPool other;
  const auto text = print_in_order(rebuild(proto, other), placer.unfolded);
  return text ? without_aliases(*text) : print_former(options.normalize);
}

std::string file::print_comparable(bool normalize) const {
  pb::FileDescriptorProto proto;
  root_->CopyTo(&proto);
  sort_imports(proto);
  for (pb::EnumDescriptorProto& each : *proto.mutable_enum_type()) make_comparable(each, normalize);
  for (pb::DescriptorProto& each : *proto.mutable_message_type()) make_comparable(each, normalize);
  pb::DescriptorPool other;
  std::string out = without_aliases(rebuild(proto, other).DebugString());
  for (const std::string& each : source_.undeclared_options) out.append("// ").append(each).append("\n");
  return out;
}

}  // namespace moldau::schema::protobuf
