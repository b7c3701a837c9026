#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "admin/copy/messages.hpp"
#include "admin/copy/plan.hpp"
#include "admin/copy/session.hpp"

/// Applies a plan. Each part has its own call, because the records go between them: ACLs and topics come before the
/// records, and offsets and quotas after them.
namespace moldau::copy {

/// Replaces the ledger's ACLs. An error stops the applier.
using acl_recorder = std::function<rt::task<result<void>>(const acl_set&)>;

/// Changes the ACLs in an order in which no step, and no failure, allows more than the old or the new ACLs do.
/// `copied` are the ledger's ACLs. An ACL is recorded before it is created, and forgotten after it is deleted.
///
/// While the destination refuses a denial, access is only narrowed. An ACL that it refuses because it could never match
/// is no failure if leaving it out lets nobody in; `note` gets a line for it.
[[nodiscard]] rt::task<result<void>> apply_acls(const session& at, acl_changes changes, note_sink note,
                                                acl_set copied = {}, acl_recorder record = {});

/// Creates the topic, or adds its partitions and changes its settings.
[[nodiscard]] rt::task<result<void>> apply_topic(const session& at, std::string name, topic_changes changes,
                                                 bool validate_only = false);

/// Creates the new ones of the planned topics at any Kafka, without the settings that it doesn't support; `note` gets a
/// line for those. Returns each topic's settings with the inherited ones, as far as the cluster tells them. A topic
/// that exists by now is no failure.
[[nodiscard]] rt::task<result<std::map<std::string, setting_values>>> create_accepted_topics(
    const session& at, std::map<std::string, topic_changes> planned, note_sink note, bool validate_only = false);
/// The setting that a broker's refusal calls unknown.
[[nodiscard]] std::optional<std::string> find_unknown_setting(const error& refusal, const setting_values& asked);

/// Makes all changes or none.
[[nodiscard]] rt::task<result<void>> apply_settings(const session& at, client::config_resource of,
                                                    std::vector<client::config_change> changes,
                                                    bool validate_only = false);
/// Makes as many changes as the cluster takes, and returns the refusals by setting. Errors: those that a retry may
/// cure.
[[nodiscard]] rt::task<result<std::map<std::string, error>>> apply_accepted_settings(
    const session& at, client::config_resource of, std::vector<client::config_change> changes);

/// Sets a topic's `moldau.origin`. A destination of an older release refuses that; `note` then gets a line.
[[nodiscard]] rt::task<result<void>> write_origin(const session& at, std::string topic, std::string origin,
                                                  note_sink note);

/// Applies the deletions and the commits, but not the renewals.
[[nodiscard]] rt::task<result<void>> apply_offsets(const session& at, std::string group, offset_changes changes);

/// `note` gets a line for each quota that the cluster can't enforce.
[[nodiscard]] rt::task<result<void>> apply_quotas(const session& at,
                                                  std::map<client::quota_entity, client::quota_values> quotas,
                                                  note_sink note);

}  // namespace moldau::copy
