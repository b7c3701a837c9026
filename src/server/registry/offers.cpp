#include "server/registry/offers.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <utility>

#include "core/schema/definitions.hpp"
#include "core/schema/formats/variants.hpp"

namespace moldau::registry {

using connect::value;

namespace {

std::unexpected<api_error> schema_refusal(const error& why) {
  return refuse(why.code == errc::message_too_large ? api_code::too_large : api_code::invalid_schema,
                "Invalid schema: " + why.message);
}

std::unexpected<api_error> unsupported_member(std::string_view name) {
  return refuse(api_code::invalid_schema, fmt::format("Invalid schema: \"{}\" isn't supported", name));
}

/// Replaces version -1 by the latest.
std::vector<schema::reference> with_numbered_versions(const store& state, std::vector<schema::reference> references) {
  for (schema::reference& each : references) {
    if (const stored_version* const used = state.find(each.subject, each.version, false)) each.version = used->version;
  }
  return references;
}

bool is_resolved_form(const store& state, const stored_version& stored, const offered_schema& offer) {
  if (stored.schema.type != schema::format::avro || offer.canonical.type != schema::format::avro ||
      stored.schema.references.empty() || !offer.canonical.references.empty()) {
    return false;
  }
  const auto parsed = state.parse(stored.schema);
  if (!parsed) return false;
  const auto text = schema::resolved_avro_text(**parsed, offer.is_normalized);
  return text && *text == offer.canonical.text;
}

result<schema::definition> read_offered_definition(const value& body, const stored_version* latest) {
  const bool has_terms = !body["metadata"].is_null() || !body["ruleSet"].is_null();
  if (latest != nullptr && body["schema"].text().empty() && has_terms) return latest->schema;
  return schema::read_definition(body);
}

/// `sender_normalizes` differs from `is_normalized` if only the registry's configuration asks for it.
api_result<std::string> protobuf_text_to_store(const offered_schema& offer, bool sender_normalizes) {
  const schema::protobuf_source& source = schema::source_of(*offer.parsed);
  if (offer.is_normalized || source.is_descriptor || source.hides_first_message) {
    if (!source.undeclared_options.empty()) {
      return refuse(
          api_code::invalid_schema,
          fmt::format("Invalid schema: no import declares the option of {:.300}. Import its file, or register "
                      "the schema without normalizing and with a message as its first definition",
                      source.undeclared_options.front()));
    }
    return schema::printed_protobuf_text(
        *offer.parsed, {.normalize = offer.is_normalized, .skips_entries = sender_normalizes && !source.is_descriptor});
  }
  // Java's parser refuses a byte-order mark.
  constexpr std::string_view mark = "\xEF\xBB\xBF";
  return offer.given.text.substr(offer.given.text.starts_with(mark) ? mark.size() : 0);
}

/// The parsed version, if it has the offer's meaning.
std::unique_ptr<schema::parsed_schema> parse_if_equivalent(const store& state, const stored_version& stored,
                                                           const offered_schema& offer) {
  if (stored.schema.type != offer.given.type) return nullptr;
  const auto references = with_numbered_versions(state, stored.schema.references);
  if (references == stored.schema.references && state.fingerprint(stored, offer.is_normalized) != offer.fingerprint) {
    return nullptr;
  }
  // Different texts can have the same MD5.
  auto parsed = state.parse(stored.schema);
  if (!parsed || comparable_definition(**parsed, references, offer.is_normalized) != offer.comparable) return nullptr;
  return *std::move(parsed);
}

bool is_former_form(const store&, const stored_version& stored, const offered_schema& offer) {
  return !offer.former_text.empty() && stored.schema.text == offer.former_text &&
         stored.schema.references == offer.canonical.references;
}

/// The nested messages that some reader of `stored` would find at another position than the offer's sender gives them.
std::vector<schema::nested_message> displaced_messages(const schema::protobuf_source& stored,
                                                       const offered_schema& offer) {
  const schema::protobuf_source& sent = offer.is_descriptor() ? schema::source_of(*offer.parsed) : offer.layout;
  std::vector<schema::nested_message> out;
  if (sent.nested.size() != stored.nested.size()) return out;
  std::string displaced_scope;
  for (std::size_t i = 0; i < stored.nested.size(); ++i) {
    const std::string& name = stored.nested[i].full_name;
    const bool is_inside = !displaced_scope.empty() && name.starts_with(displaced_scope);
    const int position = sent.compiled_positions[i];
    const bool is_unknown = offer.has_unknown_positions && schema::source_of(*offer.parsed).nested[i].follows_implied;
    const bool is_in_place = position == stored.declared_positions[i] && position == stored.compiled_positions[i];
    if (!is_inside && !is_unknown && is_in_place) continue;
    if (!is_inside) displaced_scope = name + ".";
    out.push_back(stored.nested[i]);
  }
  return out;
}

/// Clients write one schema's maps in different ways, and look up a version that another client has registered. That
/// is harmless unless a displaced message is the type of records, which a request doesn't say. So it is allowed only if
/// each serves as a field's type, and the subject isn't named after it.
bool displaces_only_field_types(const store& state, const stored_version& stored, const offered_schema& offer) {
  if (offer.given.type != schema::format::protobuf || (!offer.is_descriptor() && !offer.is_normalized)) return false;
  const auto parsed = parse_if_equivalent(state, stored, offer);
  return parsed && std::ranges::all_of(displaced_messages(schema::source_of(*parsed), offer), [&](const auto& each) {
           return each.is_field_type && !stored.subject.ends_with(each.full_name);
         });
}

/// A likely type of records whose position depends on whether a writer counts the maps before it; or null.
const schema::nested_message* find_ambiguous_message(const schema::protobuf_source& of) {
  const auto found = std::ranges::find_if(
      of.nested, [](const schema::nested_message& each) { return each.follows_implied && !each.is_field_type; });
  return of.has_uncounted_entries && found != of.nested.end() ? &*found : nullptr;
}

/// A file with its nested messages first gets a version of its own, because it lets Go's serializer write them.
bool removes_ambiguity(const store& state, const stored_version& stored, const offered_schema& offer) {
  if (offer.layout.nested.empty() || stored.schema.type != schema::format::protobuf) return false;
  const schema::protobuf_source& sent = schema::source_of(*offer.parsed);
  if (sent.is_descriptor || sent.declares_entries || sent.has_uncounted_entries) return false;
  const auto parsed = parse_if_equivalent(state, stored, offer);
  return parsed && find_ambiguous_message(schema::source_of(*parsed)) != nullptr;
}

/// `confluent:version` counts only if the request has it.
bool has_offered_metadata(const stored_version& stored, const contract& wanted) {
  const bool wants_version = !version_property(wanted.metadata).is_null();
  const contract own = contract::of(stored);
  const contract numbered = version_property(own.metadata).is_null() ? with_version(own, stored.version) : own;
  return numbered.metadata == (wants_version ? wanted : with_version(wanted, stored.version)).metadata;
}

/// `found` has the offer's schema, newest first.
const stored_version* choose_by_metadata(const store& state, const store::version_list& found,
                                         const offered_schema& offer) {
  // An older version with the same metadata must not bypass a newer one's rules.
  for (const stored_version* each : found) {
    if (contract::of(*each) == contract::of(offer.terms.metadata, found.front()->rule_set)) return each;
  }
  if (!offer.has_metadata()) return found.empty() ? nullptr : found.front();
  for (const stored_version* each : found) {
    if (has_offered_metadata(*each, offer.terms) ||
        has_offered_metadata(*each, with_configured(state, each->subject, offer.terms))) {
      return each;
    }
  }
  return nullptr;
}

/// A quick test that spares parsing: an equivalent text has each part of the first message's full name.
bool mentions_name(std::string_view text, std::string_view full_name) {
  return std::ranges::all_of(std::views::split(full_name, '.'), [&](const auto& part) {
    return text.contains(std::string_view(part.begin(), part.end()));
  });
}

}  // namespace

bool offered_schema::is_descriptor() const {
  return given.type == schema::format::protobuf && schema::source_of(*parsed).is_descriptor;
}

api_result<offered_schema> read_offer(const store& state, const http::request& request, const std::string& subject,
                                      const stored_version* latest) {
  offered_schema out;
  MOLDAU_API_ASSIGN(out.body, body_object(request));
  // Dropping a tag could leave a field unencrypted.
  for (const std::string_view name : {"schemaTagsToAdd", "schemaTagsToRemove"}) {
    if (schema::has_content(out.body[name])) return unsupported_member(name);
  }
  if (out.body["propagateSchemaTags"].boolean()) return unsupported_member("propagateSchemaTags");
  const auto rules = read_rule_set(out.body["ruleSet"]);
  if (!rules) return refuse(api_code::invalid_rules, "Invalid rule set: " + rules.error().message);
  const auto metadata = read_metadata(out.body["metadata"]);
  if (!metadata) return schema_refusal(metadata.error());
  out.terms = contract::of(*metadata, *rules);
  auto given = read_offered_definition(out.body, latest);
  if (!given) return schema_refusal(given.error());
  out.given = *std::move(given);
  out.given.references = with_numbered_versions(state, std::move(out.given.references));
  auto parsed = state.parse(out.given);
  if (!parsed) return schema_refusal(parsed.error());
  out.parsed = *std::move(parsed);
  const bool sender_normalizes = query_flag(request, "normalize");
  out.is_normalized = sender_normalizes || effective_setting(state, subject, "normalize").boolean();
  out.comparable = comparable_definition(*out.parsed, out.given.references, out.is_normalized);
  out.fingerprint = guid_of(out.comparable);
  out.canonical = out.comparable;
  const bool is_protobuf = out.given.type == schema::format::protobuf;
  if (is_protobuf) {
    MOLDAU_API_ASSIGN(out.canonical.text, protobuf_text_to_store(out, sender_normalizes));
  }
  // Only a text that can be parsed again may be stored.
  const auto again = state.parse(out.canonical);
  if (!again) return schema_refusal(again.error());
  if (!is_protobuf) return out;
  out.layout = schema::source_of(**again);
  out.has_unknown_positions = is_from_go(request) && schema::source_of(*out.parsed).has_uncounted_entries;
  if (!schema::source_of(*out.parsed).declares_entries && out.layout.undeclared_options.empty()) {
    out.former_text = schema::former_protobuf_text(*out.parsed, out.is_normalized);
  }
  return out;
}

contract inherited_contract(const store& state, const std::string& subject, const offered_schema& offer) {
  const stored_version* const latest = state.find(subject, -1, false);
  contract own = latest != nullptr ? contract::of(*latest) : contract();
  if (offer.has_metadata()) own.metadata = offer.terms.metadata;
  if (offer.has_rules()) own.rule_set = offer.terms.rule_set;
  return with_configured(state, subject, own);
}

bool is_same_schema(const store& state, const stored_version& stored, const offered_schema& offer) {
  if (stored.schema == offer.canonical) return true;
  const auto parsed = parse_if_equivalent(state, stored, offer);
  if (!parsed || parsed->type() != schema::format::protobuf) return parsed != nullptr;
  const schema::protobuf_source& layout = schema::source_of(*parsed);
  // Go's serializer counts the maps of its text, as release 0.5 did. So it keeps the id that it got from that release.
  const schema::protobuf_source& sent = schema::source_of(*offer.parsed);
  const bool may_count_maps = sent.has_uncounted_entries && !sent.declares_entries;
  return layout.declared_positions == offer.layout.declared_positions &&
         (may_count_maps || layout.compiled_positions == offer.layout.compiled_positions);
}

api_result<void> check_positions(const store& state, const stored_version* stored, const offered_schema& offer) {
  if (const auto* const ambiguous =
          offer.has_unknown_positions ? find_ambiguous_message(schema::source_of(*offer.parsed)) : nullptr) {
    // A stored text without that ambiguity is taken for the sender's source file, or is what release 0.5 gave it.
    if (stored != nullptr) {
      const auto parsed = state.parse(stored->schema);
      if (parsed && !schema::source_of(**parsed).has_uncounted_entries) return {};
    }
    return refuse(
        api_code::invalid_schema,
        fmt::format("Invalid schema: Go's text doesn't tell the position of {}, so readers could mistake it for "
                    "another message. Declare it before the maps, and register that file first",
                    ambiguous->full_name));
  }
  if (stored != nullptr || !offer.is_descriptor()) return {};
  for (const schema::nested_message& each : displaced_messages(offer.layout, offer)) {
    if (each.is_field_type) continue;
    return refuse(
        api_code::invalid_schema,
        fmt::format("Invalid schema: Java's client would mistake {} for another message. Declare it before the groups",
                    each.full_name));
  }
  return {};
}

std::string position_warning(const store& state, const stored_version& stored, const offered_schema& offer) {
  if (stored.schema.type != schema::format::protobuf || offer.layout.nested.empty()) return {};
  const auto parsed = state.parse(stored.schema);
  if (!parsed) return {};
  const auto displaced = displaced_messages(schema::source_of(**parsed), offer);
  if (displaced.empty()) return {};
  return fmt::format(
      "a client got the id {} of the subject {:?}, but gives the nested message {} another position than some readers. "
      "Records of that type would be misread; records of outer messages are safe. Declare nested messages before maps "
      "and groups, or let the serializer register its schema",
      stored.id, stored.subject, displaced.front().full_name);
}

bool has_other_positions(const store& state, const std::string& subject, const offered_schema& offer) {
  return std::ranges::any_of(state.versions(subject, false), [&](const stored_version* each) {
    return parse_if_equivalent(state, *each, offer) != nullptr && !is_same_schema(state, *each, offer);
  });
}

const stored_version* find_offer(const store& state, const std::string& subject, const offered_schema& offer,
                                 offer_use use) {
  const bool is_registration = use == offer_use::registration;
  store::version_list all = state.versions(subject, use == offer_use::lookup_with_deleted);
  std::ranges::reverse(all);
  const value configured_rules = with_configured(state, subject, offer.terms).rule_set;
  // An empty rule set removes the latest version's rules, which an older version without any wouldn't do.
  if (is_registration && offer.has_rules() && offer.terms.rule_set.is_null() && !all.empty() &&
      !have_same_rules(all.front()->rule_set, configured_rules)) {
    return nullptr;
  }
  std::erase_if(all, [&](const stored_version* each) {
    const contract own = contract::of(*each);
    // A version that lacks a configured rule must not take new records.
    if (is_registration && with_configured(state, subject, own) != own) return true;
    if (is_registration && removes_ambiguity(state, *each, offer)) return true;
    return offer.has_rules() && !have_same_rules(offer.terms.rule_set, own.rule_set) &&
           !have_same_rules(configured_rules, own.rule_set);
  });
  // A registration replaces a version in which a client could misread the sender's records, if it can.
  const bool takes_displaced = !is_registration || !check_writable(state, subject).has_value();
  for (const auto matches : {&is_same_schema, &is_former_form, &is_resolved_form, &displaces_only_field_types}) {
    if (matches == &displaces_only_field_types && !takes_displaced) continue;
    store::version_list found = all;
    std::erase_if(found, [&](const stored_version* each) { return !matches(state, *each, offer); });
    if (const stored_version* const chosen = choose_by_metadata(state, found, offer)) return chosen;
  }
  return nullptr;
}

const stored_version* find_in_any_subject(const store& state, const offered_schema& offer, const contract& terms) {
  const bool is_protobuf = offer.given.type == schema::format::protobuf;
  const std::string name = offer.parsed->record_name();
  const stored_version* equivalent = nullptr;
  for (const stored_version* each : state.distinct_schemas()) {
    if (each->schema.type != offer.given.type || each->schema.references.size() != offer.canonical.references.size())
      continue;
    const bool is_identical = each->schema == offer.canonical;
    // The texts of other formats are canonical, unless another registry has printed them.
    const bool may_be_equal = is_protobuf
                                  ? mentions_name(each->schema.text, name)
                                  : each->schema.text == offer.canonical.text || each->schema.text == offer.given.text;
    if (!is_identical && (equivalent != nullptr || !may_be_equal)) continue;
    if (contract::of(*each) != terms || !is_same_schema(state, *each, offer)) continue;
    if (is_identical) return each;
    if (!position_warning(state, *each, offer).empty() || removes_ambiguity(state, *each, offer)) continue;
    equivalent = each;
  }
  return equivalent;
}

}  // namespace moldau::registry
