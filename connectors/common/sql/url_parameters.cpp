#include "common/sql/url_parameters.hpp"

#include <algorithm>

namespace moldau::connectors::sql {

namespace {

// A test compares these tables with docs/reference/sql-parameters.md.
constexpr parameter_rule postgres_rules[] = {
    {treatment::honoured, "user password", "", "Used unless connection.user and connection.password are set"},
    {treatment::honoured, "ssl", "true false require", "true means sslmode=verify-full, and require sslmode=require"},
    {treatment::honoured, "sslmode", "disable allow prefer require verify-ca verify-full", "Default: prefer"},
    {treatment::honoured, "sslcert sslkey sslpassword sslrootcert", "",
     "Client certificate, its key and password, and the trusted authorities"},
    {treatment::honoured, "sslfactory",
     "org.postgresql.ssl.NonValidatingFactory org.postgresql.ssl.DefaultJavaSSLFactory "
     "org.postgresql.ssl.LibPQFactory org.postgresql.ssl.jdbc4.LibPQFactory",
     "The first doesn't check the certificate; the second trusts the system's authorities"},
    {treatment::honoured, "channelBinding", "disable prefer require", "SCRAM channel binding"},
    {treatment::honoured, "gssEncMode", "disable allow prefer require", "GSSAPI encryption"},
    {treatment::honoured, "connectTimeout loginTimeout socketTimeout", any_number,
     "Seconds; 0 waits for ever. Defaults: 10, 0, 0"},
    {treatment::honoured, "targetServerType",
     "any primary master secondary slave preferPrimary preferSecondary preferSlave", "Chooses among several hosts"},
    {treatment::honoured, "readOnly", "true false", "Makes transactions read-only"},
    {treatment::honoured, "ApplicationName currentSchema kerberosServerName options", "", "As in pgJDBC"},
    {treatment::ignored, "prepareThreshold preferQueryMode preparedStatementCacheQueries preparedStatementCacheSizeMiB",
     "", "No statement outlives its transaction, so PgBouncer needs no setting"},
    {treatment::refused, "PGHOST PGPORT PGDBNAME service", "", "Name the hosts and the database in the URL itself"},
    {treatment::refused, "authenticationPluginClassName sslhostnameverifier sslpasswordcallback socketFactory", "",
     "Java classes cannot be loaded"},
    {treatment::refused, "localSocketAddress replication", "", "The connector cannot open such a connection"},
    {treatment::ignored,
     "adaptiveFetch adaptiveFetchMaximum adaptiveFetchMinimum allowEncodingChanges assumeMinServerVersion autosave "
     "binaryTransfer binaryTransferDisable binaryTransferEnable cancelSignalTimeout cleanupSavepoints "
     "databaseMetadataCacheFields databaseMetadataCacheFieldsMiB defaultRowFetchSize disableColumnSanitiser "
     "escapeSyntaxCallMode groupStartupParameters gsslib gssResponseTimeout gssUseDefaultCreds hideUnprivilegedObjects "
     "hostRecheckSeconds jaasApplicationName jaasLogin loadBalanceHosts loggerFile loggerLevel logServerErrorDetail "
     "logUnclosedConnections maxResultBuffer maxSendBufferSize protocolVersion quoteReturningIdentifiers readOnlyMode "
     "receiveBufferSize reWriteBatchedInserts sendBufferSize socketFactoryArg sslfactoryarg sslNegotiation "
     "sslResponseTimeout sspiServiceClass stringtype tcpKeepAlive tcpNoDelay unknownLength useSpnego xmlFactoryFactory",
     "", "They tune, log or serve Java features that the connector does not use"},
};

constexpr parameter_rule mariadb_rules[] = {
    {treatment::honoured, "user password password1", "", "Used unless connection.user and connection.password are set"},
    {treatment::honoured, "sslMode ssl-mode",
     "disabled disable false 0 preferred required require trust verify_ca verify-ca verify_identity verify-full "
     "verify_full "
     "true 1",
     "Overrides the older TLS parameters"},
    {treatment::honoured,
     "useSSL requireSSL verifyServerCertificate trustServerCertificate disableSslHostnameVerification", "true false",
     "The older TLS parameters"},
    {treatment::honoured, "serverSslCert serverRSAPublicKeyFile", "", "Path of a PEM file"},
    {treatment::honoured, "tlsVersions enabledTLSProtocols enabledSslProtocolSuites", "", "Such as TLSv1.2,TLSv1.3"},
    {treatment::honoured, "connectTimeout socketTimeout", any_number,
     "Milliseconds, rounded up to seconds; 0 waits for ever. Defaults: 10000, 0"},
    {treatment::honoured, "tinyInt1isBit yearIsDateType", "true false", "false reads TINYINT(1) and YEAR as numbers"},
    {treatment::honoured, "zeroDateTimeBehavior", "convert_to_null convertToNull exception round",
     "Reading of 0000-00-00. Default: null"},
    {treatment::honoured, "useCompression createDatabaseIfNotExist", "true false", "As in the Java drivers"},
    {treatment::honoured, "initSql localSocket sessionVariables transactionIsolation", "", "As in the Java drivers"},
    {treatment::ignored,
     "connectionTimeZone serverTimezone timezone forceConnectionTimeZoneToSession preserveInstants "
     "useLegacyDatetimeCode useJDBCCompliantTimezoneShift useTimezone",
     "", "db.timezone decides"},
    {treatment::ignored,
     "characterEncoding characterSetResults clobCharacterEncoding connectionCollation customCharsetMapping "
     "passwordCharacterEncoding useUnicode",
     "", "The connection always uses utf8mb4"},
    {treatment::ignored,
     "jdbcCompliantTruncation sendFractionalSeconds sendFractionalSecondsForTime allowNanAndInf "
     "emptyStringsConvertToZero",
     "", "Values that do not fit are refused; see allow.rounding"},
    {treatment::refused, "host port address path dbname database protocol type", "",
     "Name the hosts and the database in the URL itself"},
    {treatment::refused, "trustCertificateKeyStoreUrl trustStore", "",
     "Java key stores cannot be read: give serverSslCert a PEM file"},
    {treatment::refused,
     "clientCertificateKeyStoreUrl keyStore password2 password3 credentialType idTokenFile ociConfigFile "
     "ociConfigProfile ldapServerHostname",
     "", "This kind of authentication is not supported"},
    {treatment::refused,
     "authenticationPlugins disabledAuthenticationPlugins restrictedAuth tlsCiphersuites enabledSSLCipherSuites", "",
     "Restrict this on the server instead"},
    {treatment::refused,
     "authenticationOpenidConnectCallbackHandler authenticationWebAuthnCallbackHandler connectionLifecycleInterceptors "
     "queryInterceptors propertiesTransform socketFactory sslContextProvider keyStoreProvider "
     "KeyManagerFactoryProvider trustManagerFactoryProvider tlsSocketType",
     "", "Java classes cannot be loaded"},
    {treatment::refused, "localSocketAddress pipe socksProxyHost galeraAllowedState", "",
     "The connector cannot open such a connection"},
    {treatment::refused, "dnsSrv fipsCompliantJsse blobsAreStrings functionsNeverReturnBlobs padCharsWithSpace",
     "false", "Not supported"},
    {treatment::refused, "allowPublicKeyRetrieval fallbackToSystemTrustStore", "true",
     "The client library cannot turn this off"},
    {treatment::refused, "maxRows", "-1 0", "It would leave rows unread"},
    {treatment::ignored,
     "allowLoadLocalInfile allowLoadLocalInfileInPath allowLocalInfile allowMultiQueries allowReplicaDownConnections "
     "allowSourceDownConnections allowUrlInLocalInfile alwaysSendSetIsolation autoClosePStmtStreams autocommit "
     "autoDeserialize autoGenerateTestcaseScript autoReconnect autoReconnectForPools autoSlowLog blankTableNameMeta "
     "blobSendChunkSize cacheCallableStmts cacheDefaultTimeZone cachePrepStmts cacheResultSetMetadata "
     "cacheServerConfiguration callableStmtCacheSize clientCertificateKeyStorePassword clientCertificateKeyStoreType "
     "clientInfoProvider clobberStreamingResults compensateOnDuplicateKeyUpdateCounts connectionAttributes "
     "continueBatchOnError databaseTerm defaultAuthenticationPlugin defaultFetchSize detectCustomCollations "
     "disablePipeline disconnectOnExpiredPasswords dontCheckOnDuplicateKeyUpdateInSQL dontTrackOpenResources "
     "dumpQueriesOnException elideSetAutoCommits emulateLocators emulateUnsupportedPstmts enableEscapeProcessing "
     "enablePacketDebug enableQueryTimeouts exceptionInterceptors explainSlowQueries failOverReadOnly "
     "fallbackToSystemKeyStore gatherPerfMetrics generateSimpleParameterMetadata geometryDefaultType "
     "getProceduresReturnsFunctions ha.enableJMX ha.loadBalanceStrategy holdResultsOpenOverStatementClose "
     "ignoreNonTxTables includeInnodbStatusInDeadlockExceptions includeThreadDumpInDeadlockExceptions "
     "includeThreadNamesAsStatementComment initialTimeout interactiveClient keyPassword keyStorePassword keyStoreType "
     "largeRowSizeThreshold loadBalanceAutoCommitStatementRegex loadBalanceAutoCommitStatementThreshold "
     "loadBalanceBlocklistTimeout loadBalanceConnectionGroup loadBalanceExceptionChecker "
     "loadBalanceHostRemovalGracePeriod loadBalancePingTimeout loadBalanceSQLExceptionSubclassFailover "
     "loadBalanceSQLStateFailover loadBalanceValidateConnectionOnSwapServer locatorFetchBufferSize logger "
     "logSlowQueries logXaCommands maintainTimeStats maxAllowedPacket maxByteArrayAsHex maxIdleTime maxPoolSize "
     "maxQuerySizeToLog maxReconnects metadataCacheSize minPoolSize netTimeoutForStreamingResults "
     "noAccessToProcedureBodies noDatetimeStringSync nullCatalogMeansCurrent nullDatabaseMeansCurrent "
     "oldModeNoPrecisionTimestamp openTelemetry overrideSupportsIntegrityEnhancementFacility packetDebugBufferSize "
     "paranoid pedantic permitNoResults permitRedirect pinGlobalTxToPhysicalConnection pool poolName poolValidMinDelay "
     "populateInsertRowWithDefaultValues prepStmtCacheSize prepStmtCacheSqlLimit priority "
     "processEscapeCodesForPrepStmts profilerEventHandler profileSQL queriesBeforeRetrySource queryInfoCacheFactory "
     "queryTimeoutKillsConnection readFromSourceWhenNoReplicas readOnlyPropagatesToServer reconnectAtTxEnd "
     "registerJmxPool replicationConnectionGroup reportMetricsIntervalMillis resourceId resultSetSizeThreshold "
     "retriesAllDown returnMultiValuesGeneratedIds rewriteBatchedStatements rollbackOnPooledClose "
     "scrollTolerantForwardOnly secondsBeforeRetrySource selfDestructOnPingMaxOperations "
     "selfDestructOnPingSecondsLifetime serverAffinityOrder serverConfigCacheFactory servicePrincipalName "
     "slowQueryThresholdMillis slowQueryThresholdNanos socksProxyPort socksProxyRemoteDns strictUpdates "
     "tcpAbortiveClose tcpKeepAlive tcpKeepCount tcpKeepIdle tcpKeepInterval tcpNoDelay tcpRcvBuf tcpSndBuf "
     "tcpTrafficClass traceProtocol trackSessionState transactionReplay transactionReplaySize transformedBitIsBoolean "
     "treatMysqlDatetimeAsTimestamp treatUtilDateAsTimestamp trustCertificateKeyStorePassword "
     "trustCertificateKeyStoreType trustStorePassword trustStoreType ultraDevHack useAffectedRows useBulkStmts "
     "useBulkStmtsForInserts useCatalogTerm useColumnNamesInFindColumn useConfigs useCursorFetch useHostsInPrivileges "
     "useInformationSchema useLocalSessionState useLocalTransactionState useMysqlMetadata useNanosForElapsedTime "
     "useOldAliasMetadataBehavior useOnlyServerErrorMessages useReadAheadInput useResetConnection useServerPrepStmts "
     "useStreamLengthsInPrepStmts useUnbufferedInput useUsageAdvisor uuidAsString xdevapi.asyncResponseTimeout "
     "xdevapi.auth xdevapi.compression xdevapi.compression-algorithms xdevapi.compression-extensions "
     "xdevapi.connect-timeout xdevapi.connection-attributes xdevapi.dns-srv xdevapi.fallback-to-system-keystore "
     "xdevapi.fallback-to-system-truststore xdevapi.ssl-keystore xdevapi.ssl-keystore-password "
     "xdevapi.ssl-keystore-type xdevapi.ssl-mode xdevapi.ssl-truststore xdevapi.ssl-truststore-password "
     "xdevapi.ssl-truststore-type xdevapi.tls-ciphersuites xdevapi.tls-versions",
     "", "They tune, log or serve Java features that the connector does not use"},
};

constexpr parameter_rule sqlite_rules[] = {
    {treatment::honoured, "busy_timeout", any_number, "Milliseconds to wait for a lock. Default: 3000"},
    {treatment::honoured, "open_mode", any_number, "1 opens the file read-only; without bit 4 no file is created"},
    {treatment::honoured, "date_precision", "milliseconds seconds", "Unit of times that are stored as integers"},
    {treatment::honoured, "date_class", "integer text", "Form in which the sink writes times"},
    {treatment::honoured, "date_string_format", "", "yyyy-MM-dd HH:mm:ss, optionally with 'T' and .SSS"},
    {treatment::honoured,
     "application_id cache_size case_sensitive_like encoding foreign_keys fullsync journal_mode journal_size_limit "
     "legacy_alter_table locking_mode max_page_count mmap_size page_size recursive_triggers secure_delete synchronous "
     "temp_store user_version",
     "", "Run as PRAGMA"},
    {treatment::honoured, "cache immutable mode nolock psow vfs", "", "Passed on in SQLite's URI file name"},
    {treatment::refused, "password hexkey_mode key cipher", "", "Encrypted files are not supported"},
    {treatment::refused, "defer_foreign_keys", "false 0", "Declare the foreign key DEFERRABLE instead"},
    {treatment::ignored,
     "count_changes default_cache_size empty_result_callback enable_load_extension full_column_names "
     "incremental_vacuum jdbc.explicit_readonly jdbc.get_generated_keys legacy_file_format limit_attached limit_column "
     "limit_compound_select limit_expr_depth limit_function_arg limit_length limit_like_pattern_length "
     "limit_page_count limit_sql_length limit_trigger_depth limit_variable_number limit_vdbe_op limit_worker_threads "
     "read_uncommitted reverse_unordered_selects shared_cache short_column_names temp_store_directory transaction_mode",
     "", "They tune, log or serve Java features that the connector does not use"},
};

/// A switch without a value is on ("?ssl"), and MySQL's and MariaDB's drivers know more words for on and off.
std::string switch_value(database_kind of, const std::string& text) {
  if (text.empty()) return "true";
  if (of != database_kind::mariadb) return text;
  const std::string word = lower_case(text);
  if (word == "yes" || word == "1") return "true";
  return word == "no" || word == "0" ? "false" : text;
}

/// URLs are often copied from another database, with a harmless "useSSL=false".
bool may_demand_tls(std::string_view name, std::string_view text) {
  const std::string lower = lower_case(name);
  if (!lower.contains("ssl") && !lower.contains("tls")) return false;
  const std::string word = lower_case(text);
  const bool is_off = word == "false" || word == "0" || word == "disable" || word == "disabled";
  const bool is_negated = lower.contains("disable") || lower.contains("skip") || lower.starts_with("no");
  return !is_off || is_negated;
}

}  // namespace

std::span<const parameter_rule> parameter_rules(database_kind of) {
  if (of == database_kind::postgres) return postgres_rules;
  if (of == database_kind::mariadb) return mariadb_rules;
  return sqlite_rules;
}

std::vector<std::string_view> split_words(std::string_view text) {
  std::vector<std::string_view> out;
  while (!text.empty()) {
    out.push_back(text.substr(0, text.find(' ')));
    text.remove_prefix(std::min(text.size(), out.back().size() + 1));
  }
  return out;
}

result<void> add_parameter(database_url& to, const std::string& name, const std::string& text, bool may_be_secret) {
  using connect::detail::equals_without_case;
  for (const parameter_rule& rule : parameter_rules(to.kind)) {
    const auto names = split_words(rule.names);
    const auto known =
        std::ranges::find_if(names, [&](std::string_view one) { return equals_without_case(one, name); });
    if (known == names.end()) continue;
    const std::string spelled(*known);
    const auto values = split_words(rule.values);
    const std::string given = rule.values.starts_with("true false") ? switch_value(to.kind, text) : text;
    const auto listed =
        std::ranges::find_if(values, [&](std::string_view one) { return equals_without_case(one, given); });
    if (rule.how == treatment::ignored) {
      to.warnings.push_back("connection.url: " + spelled + " is ignored. " + std::string(rule.note));
    } else if (rule.how == treatment::refused) {
      // Templates leave parameters empty that they don't use.
      if (listed == values.end() && !(values.empty() && text.empty()))
        return connect::fatal("has the unsupported parameter " + spelled + ". " + std::string(rule.note));
    } else if (rule.values == any_number) {
      if (connect::detail::parse<std::int32_t>(given).value_or(-1) < 0) {
        return connect::fatal("needs a whole number from 0 for " + spelled);
      }
      to.parameters[spelled] = given;
    } else if (values.empty() || listed != values.end()) {
      to.parameters[spelled] = values.empty() ? given : std::string(*listed);
    } else {
      return connect::fatal("needs one of these values for " + spelled + ": " + std::string(rule.values));
    }
    return {};
  }
  const std::string shown = may_be_secret ? "after the password (write & in a password as %26)" : name;
  if (may_demand_tls(name, text)) return connect::fatal("has the unknown TLS parameter " + shown);
  to.warnings.push_back("connection.url: the unknown parameter " + shown + " is ignored");
  return {};
}

}  // namespace moldau::connectors::sql
