#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/schema/formats/protobuf_forms.hpp"
#include "server/registry/requests.hpp"

/// The schema in a request's body, and the stored versions that it matches.
namespace moldau::registry {

struct offered_schema {
  connect::value body;
  std::unique_ptr<schema::parsed_schema> parsed;
  bool is_normalized = false;
  /// As it was sent, with version numbers in its references.
  schema::definition given;
  /// As a new version stores it. Protobuf's text stays as it was sent, where that is possible.
  schema::definition canonical;
  /// See `comparable_definition`.
  schema::definition comparable;
  std::string fingerprint;
  /// Protobuf only: of `canonical`, and the text that release 0.3 stored for it.
  schema::protobuf_source layout;
  std::string former_text;
  contract terms;
  /// Go's serializer prints maps first, but counts them where its source file has them.
  bool has_unknown_positions = false;

  [[nodiscard]] bool is_descriptor() const;
  /// Empty metadata differs from none: a new version then inherits none.
  [[nodiscard]] bool has_metadata() const { return !body["metadata"].is_null(); }
  /// The same holds for rules.
  [[nodiscard]] bool has_rules() const { return !body["ruleSet"].is_null(); }
};

/// A request with metadata or rules but no schema means the schema of `latest`, if that is given.
[[nodiscard]] api_result<offered_schema> read_offer(const store& state, const http::request& request,
                                                    const std::string& subject, const stored_version* latest = nullptr);
/// The contract of a new version: the offer's metadata and rules, or else the latest version's, with the configured
/// ones.
[[nodiscard]] contract inherited_contract(const store& state, const std::string& subject, const offered_schema& offer);

/// Whether both mean the same, and readers of `stored` find the messages that the offer's sender names by position.
[[nodiscard]] bool is_same_schema(const store& state, const stored_version& stored, const offered_schema& offer);
/// Refuses to give the sender the id of `stored`, or of a new version if that is null, if readers could mistake a
/// likely type of its records for another.
[[nodiscard]] api_result<void> check_positions(const store& state, const stored_version* stored,
                                               const offered_schema& offer);
/// Empty unless readers of `stored` could mistake one of the sender's nested messages for another.
[[nodiscard]] std::string position_warning(const store& state, const stored_version& stored,
                                           const offered_schema& offer);
/// Whether the subject has a version that differs from the offer only in those positions.
[[nodiscard]] bool has_other_positions(const store& state, const std::string& subject, const offered_schema& offer);

enum class offer_use : unsigned char { registration, lookup, lookup_with_deleted };

/// The newest of the subject's versions that has this schema, or null. An Avro schema may have its references written
/// out, as generated classes have. Metadata and rules must match only if the request has some.
[[nodiscard]] const stored_version* find_offer(const store& state, const std::string& subject,
                                               const offered_schema& offer, offer_use use);
/// A version of any subject that has this schema and exactly these terms, or null.
[[nodiscard]] const stored_version* find_in_any_subject(const store& state, const offered_schema& offer,
                                                        const contract& terms);

}  // namespace moldau::registry
