"""Limits of S3 requests, their connections and their documents.        Floor: ground."""

from typing import Final

from mys3d.limits.units import GIB, KIB, MIB, TIB

# --- S3 names and sizes -----------------------------------------------------------------------------------------
key_bytes_max: Final = 1024  # The length of an object key in UTF-8 (S3 User Guide, "Creating object key names").
bucket_name_min: Final = 3  # The shortest bucket name (S3 User Guide, "Bucket naming rules").
bucket_name_max: Final = 63  # The longest bucket name.
# The length of a request path: a bucket and a key with every byte escaped.
path_bytes_max: Final = 3 * (key_bytes_max + bucket_name_max) + 2
# The size of a query string: enough for a presigned request with a token, 2 KB of metadata and response headers.
query_bytes_max: Final = 16 * KIB
query_pairs_max: Final = 256  # Query parameters of a request: as many as headers, which can be query parameters too.
entity_tags_max: Final = 1_000  # ETags in one conditional header. Any further ones match nothing.
metadata_bytes_max: Final = 2 * KIB  # User-defined metadata of an object (S3 User Guide: 2 KB in the PUT header).
encryption_keys_max: Final = 800  # Key versions in the key ring. Each takes 200 bytes, and one command counts them.
encryption_text_chars_max: Final = 2048  # The length of a key's ARN (S3 API, KMSKeyArn), and of an encryption context.
key_server_seconds: Final = 5.0  # The timeout for one request to the key server.
key_server_requests_max: Final = 16  # Concurrent requests of one node to the key server.
# The pause after a wrong login: Vault forgets a failed login after 15 minutes (lockout_counter_reset).
wrong_login_pause_seconds: Final = 1200.0
# The pause after a refusal that Vault does not count: a lock, or a wrong network.
uncounted_login_pause_seconds: Final = 15.0
# The pause after a Vault login without a result. Each attempt is written to the registry.
failed_login_pause_seconds: Final = 1.0
# The time until a refused secret id is tried again, if that is the only failure.
first_login_retry_seconds: Final = 60.0
# Consecutive refused logins of all nodes. Vault locks a role at the fifth (lockout_threshold).
refused_logins_max: Final = 4
# A node that has not recorded the result of its Vault login in this time counts as dead.
login_turn_seconds: Final = 20.0
login_poll_seconds: Final = 0.05  # The poll interval while a node waits for the login of another one.
login_refusals_kept: Final = 64  # Refused secret ids that the cluster remembers.
# How long a refused secret ID is remembered. Then it is tried again, however many there are.
login_refusal_kept_seconds: Final = 3 * 3600.0
# How long a key from the key server is cached, and so the delay until a revocation takes effect.
wrapping_key_seconds: Final = 60.0
wrapping_keys_max: Final = 4096  # Keys from the key server that a node caches.
# The length of a wrapped key. Vault's ciphertext has 89 characters, and 693 with RSA-4096.
wrapped_key_chars_max: Final = 1024
object_tags_max: Final = 10  # Tags of an object (S3 User Guide, "Categorizing objects using tags").
acl_grants_max: Final = 100  # Grants in an ACL (S3 User Guide, "Access control list (ACL) overview").
bucket_tags_max: Final = 50  # Tags of a bucket (S3 User Guide, "Using cost allocation S3 bucket tags").
tag_key_max: Final = 128  # Characters in the key of a tag, as in S3.
tag_value_max: Final = 256  # Characters in the value of a tag, as in S3.
document_bytes_max: Final = 64 * KIB  # The size of a bucket configuration as the registry stores it.
# The length of the kind of a bucket configuration, including its ID of up to 64 characters.
document_kind_chars_max: Final = 96
# Inventory and similar configurations of a bucket. S3 allows 1,000; here one command deletes them with their bucket.
named_documents_max: Final = 100
metrics_configurations_max: Final = 1000  # Metrics configurations of a bucket, as in S3.
# Analytics configurations, and tiering configurations, of a bucket. They are stored and have no effect.
passive_documents_max: Final = 250
configurations_page_max: Final = 100  # Configurations in one page of a list (S3 API, ListBucketMetricsConfigurations).
account_documents_max: Final = 100  # Identity providers and similar documents of an account, as in IAM.
# Items that `mys3d apply` remembers as added. Their digests of 8 bytes fit into `holder_bytes_max`.
declared_things_max: Final = 3_000
# The length of the URL of an identity provider (IAM API, OpenIDConnectProviderUrlType).
account_document_name_bytes_max: Final = 255
members_renamed_max: Final = 300  # Members of a group that is renamed. The permissions of each one contain the name.
key_words_chars_max: Final = 256  # The length of the name and the description of an access key, as with MinIO.
buckets_counted_max: Final = 100_000  # Buckets that are counted for one scrape of metrics.
buckets_counted_at_once: Final = 500  # Buckets that are counted in one step: about a millisecond.
# The size of an IAM or STS request: two policies or a token, with every byte escaped.
query_form_bytes_max: Final = 128 * KIB
# Attempts of an IAM action while others change the same user. Of concurrent ones, one succeeds.
rights_attempts_max: Final = 20
query_depth_max: Final = 6  # The nesting depth of a parameter such as Tags.member.1.Key.
cors_rules_max: Final = 100  # CORS rules of a bucket (S3 User Guide, "Elements of a CORS configuration").
cors_rule_id_chars_max: Final = 255  # The length of the ID of a CORS rule (S3 API, CORSRule).
routing_rules_max: Final = 50  # Routing rules of a website (S3 User Guide, "Configuring a redirect").
cors_bytes_max: Final = 64 * KIB  # The size of a CORS configuration (S3 API, PutBucketCors).
# Headers in one Access-Control-Request-Headers: each is compared with all of a rule.
cors_requested_headers_max: Final = 100
cors_comparisons_max: Final = 10_000  # Comparisons of requested headers with those of all rules: 3 ms.
put_bytes_max: Final = 5 * GIB  # The size of a single PUT or of one part (S3 API, PutObject and UploadPart).
parts_max: Final = 10_000  # Parts of a multipart upload (S3 User Guide, "Amazon S3 multipart upload limits").
# Appends to one object. S3 allows as many, but counts the parts of a multipart upload among them (S3 API, PutObject).
appends_max: Final = 10_000
part_bytes_min: Final = 5 * MIB  # The smallest part of a multipart upload, as in S3. The last part may be smaller.
# How much CopyObject reads to compute an ETag: 10 s from a slow disk; SDKs wait 30 s.
joined_copy_bytes_max: Final = 1 * GIB
object_bytes_max: Final = parts_max * put_bytes_max  # The size of an object. S3 calls this 50 TB.
# The size of an object while a node runs software below `levels.LARGE_OBJECTS`.
object_bytes_max_before: Final = 5 * TIB
list_parts_max: Final = 1000  # Parts in one page (S3 API, ListParts max-parts).
retention_days_max: Final = 36_500  # The default retention of object lock (S3 API, DefaultRetention: 100 years).
list_uploads_max: Final = 1000  # Uploads in one page (S3 API, ListMultipartUploads max-uploads).
# The size of one page of a listing: 1,000 keys of 1,024 bytes, each written as a reference of 6, and their rows.
page_bytes_max: Final = 8 * MIB
pages_bytes_max: Final = 64 * MIB  # The total size of the listing pages that a node is building or sending.
list_keys_max: Final = 1000  # Keys in one page (S3 API, ListObjectsV2 max-keys).
list_skipped_keys_max: Final = 20_000  # Keys that one page of a snapshot passes over, because the snapshot lacks them.
# Keys that are rendered as XML together. With the row after them, they are whole reads of `rows_ahead_max`.
list_keys_at_once: Final = 254
delete_keys_max: Final = 1000  # Keys in one DeleteObjects request, as in S3.
# The size of the keys of one DeleteObjects command; longer requests are split.
delete_command_bytes_max: Final = 64 * KIB
# The rows that a delete command aims at. Keys may grow before the command is applied.
delete_command_rows_max: Final = 512
delete_command_keys_max: Final = 320  # Keys in one delete command of the releases before multipart objects.
delete_keys_max_at_once: Final = 240  # Keys in one delete command. Each needs its own row and those of a body.
delete_versions_max: Final = 120  # Versions in one delete command in a versioned bucket, with the rows of their bodies.
# Rows that one deletion changes in a versioned bucket: live row, null pointer, three versions.
version_rows_max: Final = 5
# Rows of a removed body: itself, its leftovers, its place among the dead bodies; or three blobs.
body_rows_max: Final = 3
# The length of the ETag of one key in DeleteObjects; those of S3 have 32 hex digits and a part count.
entity_tag_bytes_max: Final = 256
request_skew_ms: Final = 15 * 60 * 1000  # How far the date of a request may be from the clock of the node, as in S3.
decision_seconds: Final = 1.0  # A request whose body takes longer than this is authorized again before it takes effect.
presigned_seconds_max: Final = 7 * 24 * 3600  # How long a presigned URL can be valid (S3 API, X-Amz-Expires).
form_head_bytes_max: Final = 20_000  # The size of a POST form without its file, as in S3.
# The time to send the fields before the file, which include the signature: enough at 16 kbit/s.
form_head_seconds: Final = 10.0
form_fields_max: Final = 100  # Fields of one POST form, counting duplicates.
form_part_head_bytes_max: Final = 4 * KIB  # The size of the headers of one field or file in a POST form.
form_types_max: Final = 16  # Media types in the Content-Type of a form: each is compared with each condition.
signing_keys_max: Final = 10_000  # Cached SigV4 signing keys of one node.
proxies_known_max: Final = 1024  # Parsed addresses from proxy headers that a node caches.
signers_max: Final = 1024  # Cached Authorization headers, without their signatures.
# The bytes that are signed again to find out why a signature is wrong: as many as in two of the largest request heads.
signature_trials_bytes_max: Final = 64 * KIB
signer_chars_max: Final = 1024  # The length of a cached Authorization header. A longer one is parsed each time.
rows_kept: Final = 128  # Decoded rows of buckets, and of access keys, that are cached for requests: under 128 KiB each.
# The size of the canonical request in an error response: those of SDKs have 1 to 3 KB.
signed_text_bytes_max: Final = 8 * KIB
# The length of a field of an error response: the canonical request in hexadecimal, with spaces.
error_field_chars_max: Final = 3 * signed_text_bytes_max
# The length of an aws-chunked header or trailer line; signatures and checksums are < 200 bytes.
chunk_line_bytes_max: Final = 1 * KIB
chunk_trailers_max: Final = 16  # Trailers of an aws-chunked body.
# The smallest average size of aws-chunked chunks. S3 asks for 8 KB ("Transferring Payload in Multiple Chunks").
chunk_bytes_min: Final = 512
small_chunks_max: Final = 1_000  # Consecutive chunks below `chunk_bytes_min`. Each costs 4 us, or 11 when it is signed.
users_max: Final = 10_000  # Users in a cluster. One response of the admin API lists them all.
user_name_chars_max: Final = 64  # The length of a user name (IAM API, CreateUser).
email_chars_max: Final = 254  # The length of an e-mail address (RFC 5321 section 4.5.3.1.3, without the brackets).
# The shortest password (NIST SP 800-63B; IAM User Guide, "Setting an account password policy").
password_chars_min: Final = 8
password_chars_max: Final = 128  # The longest password, as in IAM.
password_digest_bytes_max: Final = 256  # The size of a stored password hash. Current ones have 97 bytes.
# Sign-in attempts in a burst for one name from one address. A name or an address alone gets ten times as many.
sign_ins_at_once: Final = 5
# After a burst, one more sign-in attempt is allowed in this time; ten for a name or an address alone.
sign_in_seconds: Final = 60.0
sign_ins_kept: Final = 20_000  # Names and addresses whose sign-in attempts are remembered: about 4 MB.
key_use_ms: Final = 3_600_000  # The precision with which the last use of an access key is recorded.
key_uses_seconds: Final = 60.0  # How soon the first use of an access key is recorded.
key_uses_kept: Final = 10_000  # Uses of access keys that a node holds until it records them.
keys_per_user_max: Final = 100  # Access keys of a user, which one command deletes with the user. AWS allows 2.
session_token_chars_max: Final = 8 * KIB  # The length of a session token. A presigned URL with it fits into a query.
identity_token_chars_max: Final = 20_000  # The length of an identity token (STS API, AssumeRoleWithWebIdentity).
identity_skew_seconds: Final = 60  # How far the clock of an OpenID provider may be ahead.
# The size of an OpenID provider's key set or discovery document. Large ones have 10 KB.
issuer_bytes_max: Final = 512 * KIB
issuer_seconds: Final = 5.0  # The timeout for fetching an OpenID provider's key set or discovery document.
issuer_pause_seconds: Final = 30.0  # Keys of an OpenID provider that have expired are refreshed at most this often.
# The keys of a provider are refreshed at most this often for tokens that cannot be verified otherwise.
issuer_retry_seconds: Final = 5.0
issuer_stale_seconds: Final = 6 * 3600.0  # Expired keys of a provider stay in use this long while every refresh fails.
# A failing provider is retried and shown in status this long after its last use.
issuer_watched_seconds: Final = 3600.0
user_info_bytes_max: Final = 128 * KIB  # The size of a UserInfo response: a few thousand groups.
issuer_keys_seconds: Final = 3600.0  # How long the keys of a provider are cached if it does not specify a time.
issuer_keys_seconds_max: Final = 86_400.0  # How long the keys of a provider are cached at most.
issuer_trouble_chars_max: Final = 1_000  # The length of the logged error of an unreadable provider.
issuers_kept: Final = 256  # OpenID providers whose keys a node remembers.
# The timeout for a request to a server outside the cluster, unless its sender sets another limit.
outbound_seconds: Final = 30.0
# How much of a streamed body must be sent within that timeout. TLS encrypts it in one go.
outbound_send_bytes: Final = 256 * KIB
outbound_stagger_seconds: Final = 0.25  # The delay until the next address of a host is tried too: RFC 8305, 5.
# The size of a response document of another S3 store: a page of 1,000 long, encoded keys.
remote_document_bytes_max: Final = 8 * MIB
# A larger response document is parsed in a thread: botocore takes 1 ms for this much.
remote_inline_bytes_max: Final = 4 * KIB
# The pause between two writes to one key of a store that orders them by whole seconds, with a margin for its clocks.
remote_key_pause_seconds: Final = 1.2
# Changes of the region during one request: Amazon's global endpoint may refuse its signature, and then redirect it.
remote_region_changes_max: Final = 2
remote_attempts_max: Final = 7  # Attempts of one request of a command to another store: together they wait up to 51 s.
# The backoff before the second attempt of a request to another store. It doubles each time.
remote_backoff_seconds: Final = 1.0
remote_backoff_seconds_max: Final = 20.0  # The longest backoff for another store, as in botocore's standard mode.
remote_retry_after_seconds_max: Final = 60.0  # The longest pause that another store may ask for.
# The timeout for resolving the name of a server behind a proxy, which this machine may not know.
outbound_resolve_seconds: Final = 2.0
outbound_idle_max: Final = 64  # Idle connections to outside servers that a node keeps for later requests.
# A connection that was idle for longer is not reused, because a firewall may have dropped it.
outbound_idle_seconds: Final = 15.0
replicated_buckets_max: Final = 1_000  # Buckets with replication rules. The leader reads a row of each with every tick.
replication_targets_max: Final = 8  # Replication targets of one bucket.
replication_step_max: Final = 256  # Copies that one command plans or records, and jobs of a queue in memory.
replication_requests_max: Final = 16  # Concurrent requests for one replication queue. Each may hold a blob.
# Pairs of bucket and target that send new jobs concurrently. As many more retry failed ones.
replication_links_max: Final = 8
replication_tick_seconds: Final = 0.25  # The leader looks for changes this often, if any bucket is replicated.
# The longest pause between replication attempts, and the time slice of a target while others wait.
replication_pause_seconds_max: Final = 30.0
# The backoff after the first failure of a replication job. It doubles with each further one.
replication_backoff_seconds_min: Final = 1.0
replication_backoff_seconds_max: Final = 3600.0  # The longest backoff of a replication job.
# Denied attempts of one job, in about 8 minutes: time enough for a new permission to take effect.
replication_denials_max: Final = 10
replication_failures_per_second: Final = 1_000  # Failed jobs that the passes over a long queue read on average.
replication_lag_seconds_max: Final = 3600.0  # A change that has waited longer for replication causes a warning.
replication_probe_attempts_max: Final = 4  # Attempts of one probe of a target, while its failures are transient.
# The retention of probe objects, in place of the default retention of their bucket.
replication_probe_retention_seconds: Final = 3
replication_probe_stale_seconds: Final = 3600  # Older probe objects are left from an interrupted probe.
replication_presence_seconds: Final = 30.0  # The interval at which an idle target is asked for one of its copies.
replication_samples_max: Final = 8  # Copies that are looked for before a target counts as replaced or emptied.
# Restores, recoveries and copies that a cluster remembers. A resync gives the versions of earlier ones other origins.
histories_max: Final = 64
replication_call_seconds: Final = 300.0  # The command line waits this long for a probe, or a page of a comparison.
replication_verify_versions_max: Final = 200  # Versions that one verification call compares.
replication_verify_bytes_max: Final = 32 * MIB  # How much one verification call reads from the target.
replication_verify_range_bytes: Final = 2 * MIB  # How much one request of a verification reads.
# The timeout of CompleteMultipartUpload at a target, which "could take several minutes" (S3 API).
replication_complete_seconds: Final = 900.0
replication_reason_bytes_max: Final = 300  # The size of the stored reason of a replication failure.
buckets_max: Final = 10_000  # Buckets in one ListBuckets response: the default quota of an account at Amazon.

# --- HTTP front -------------------------------------------------------------------------------------------------
first_start_seconds: Final = 5.0  # How long the ports of a new cluster stay closed at most.
ready_deadline_seconds: Final = 2.0  # The time within which a health check gets its response.
connections_max: Final = 4096  # Connections to the S3 port.
admin_connections_max: Final = 128  # Connections to the admin port, independent of the S3 port.
accepts_at_once: Final = 64  # Further connections that are accepted together with one.
# Connections above the limit of a port. Each gets one response, and the newest replaces the oldest.
turned_away_max: Final = 128
turn_away_seconds: Final = 2.0  # How long a connection above the limit stays open.
rest_seconds: Final = 1.0  # A connection that was idle for less than this is not closed to make room for another.
# A request that has stalled for less than this is not closed to make room. A packet lost twice has arrived by then (RFC
# 6298).
standstill_seconds: Final = 4.0
relief_seconds: Final = 0.5  # While requests wait too long, stalled ones are checked this often.
start_attempts_max: Final = 3  # Attempts of a start that failing disks interrupt.
descriptors_min: Final = 64  # A node restarts only when it can open this many files.
descriptors_look_seconds: Final = 1.0  # The interval between checks for enough file descriptors.
descriptors_reserve: Final = 2048  # File descriptors reserved for volumes, indexes, registry and peers.
head_bytes_max: Final = 32 * KIB  # The size of the request line and headers.
# Headers of a request: 2 KB of one-letter user metadata still fit beside the headers of an SDK.
headers_count_max: Final = 256
# The cost charged for each HTTP chunk beside its size line (3 us), low enough for lines of text as chunks.
chunk_price_bytes: Final = 32
crumbs_bytes: Final = 4 * KIB  # How much is received at once of a body whose chunks are small.
# By how much the cost of HTTP chunks may exceed their payload: 1,800 chunks of one byte.
chunk_overhead_bytes_max: Final = 64 * KIB
admin_body_bytes_max: Final = 64 * KIB  # The body size of requests to health and admin routes.
# Errors shown for one file of `mys3d apply`. Finding the line of one in the longest file takes 0.4 s.
declared_faults_max: Final = 20
# The size of a file of `mys3d apply`, and what it sends: quoted in JSON it may double.
declared_bytes_max: Final = 120 * KIB
apply_body_bytes_max: Final = 256 * KIB  # The body size of the admin call `apply`, which carries such a file.
declared_acknowledgements_max: Final = 3_000  # Acknowledgements in a managed file: one for each entry.
declared_attempts_max: Final = 10  # Attempts of a declared file, and of each step, while others change the same things.
# Users and keys that were removed from a managed file and deleted, and still need an acknowledgement to come back.
declared_removed_max: Final = 10_000
declared_secrets_max: Final = 8  # Latest secrets of a key. A managed file needs an acknowledgement to return to one.
declared_unfinished_seconds: Final = 300  # How long a revision of a managed file may take before `status` warns.
# How often a node reads its file again while `status` says that it was not applied.
declared_review_seconds: Final = 60.0
profile_response_bytes_max: Final = 256 * MIB  # The largest response that a command reads through a profile.
undo_comparisons_max: Final = 50  # Calls in which `mys3d undo` compares a bucket with its snapshots.
# How often a node looks whether it needs ISA-L. A plan for shards that arrives with a snapshot wakes no duty.
coding_library_look_seconds: Final = 600.0
admin_call_seconds: Final = 60.0  # How far the time of a signed call may be from the clock of the node.
admin_calls_kept: Final = 20_000  # Signed calls that a node remembers, so that none is used twice: some 4 MB.
moves_at_once_max: Final = 100  # Objects that one call moves: about a second.
moves_together_max: Final = 8  # Objects that are moved concurrently, so that they share syncs of the log.
# After this much, one call copies no further object, because a copy may have to read the data.
copied_bytes_at_once_max: Final = 256 * MIB
console_rows: Final = 200  # Rows in one page of a console list.
console_sorted_pages: Final = 2  # Pages of 1,000 entries of a folder that the console sorts and filters together.
# The console reads no further page for sorting after this much, because long keys decode slowly.
console_sorted_bytes_max: Final = 1 * MIB
console_versions_max: Final = 20  # Versions on the console page of an object.
console_failures_max: Final = 5  # Objects that the console lists when a bulk action has left some out.
console_preview_seconds: Final = 4 * 3600  # How long the presigned URL of a preview in the console is valid.
# The size of an object that the console shows as text: the work of a few milliseconds.
console_text_bytes_max: Final = 64 * KIB
console_nodes_max: Final = 50  # Nodes on one console page, with their disks.
console_disks_max: Final = 48  # Disks on the overview. The page of the nodes has the others.
console_answer_values_max: Final = 2_000  # Values that the console shows of the response to an admin call.
# The lowest `gc_period_ms` that the console accepts: a write must commit within a period of its pushes.
console_gc_period_ms_min: Final = 60_000
# The lowest `dead_after_ms` that the console accepts: a node must be able to restart.
console_dead_after_ms_min: Final = 5_000
console_table_rows: Final = 100  # Rows in the preview of a table.
console_table_columns: Final = 50  # Columns in the preview of a table.
console_json_depth_max: Final = 16  # Deeper JSON is not indented: 64 KiB would become many megabytes.
console_snapshot_rows: Final = 50  # Rows of one page of snapshots: 30 ms.
console_diff_rows: Final = 100  # Rows of one page of the changes between snapshots.
console_diff_calls_max: Final = 10  # Calls of about a second in which such a page looks for its first change.
console_trash_rows: Final = 100  # Rows of one page of the trash, and so of a selection that one request restores.
console_examples_max: Final = 5  # Names that a confirmation dialog lists.
# The highest number of kept backups that the console accepts; more is a typing error.
console_backups_kept_max: Final = 100_000
console_import_wait_seconds: Final = 5.0  # How long the import form waits for the first response of the source.
console_import_poll_seconds: Final = 0.1  # The poll interval while the import form waits.
console_parquet_values_max: Final = 15_000  # Values that are read from a Parquet footer: some 3,000 columns, 20 ms.
# Folders in the breadcrumbs above a list. Each link repeats the folders before it.
console_trail_folders_max: Final = 32
console_slice_seconds: Final = 0.003  # The time slice of long work for a page, such as decoding or drawing long keys.
console_remedy_chars_max: Final = 48 * KIB  # The length of a remedy in a form: a whole policy, quoted in JSON.
console_short_bytes_max: Final = 4 * KIB  # A longer query or form is parsed in a time slice of its own.
console_bucket_choices_max: Final = 1_000  # Buckets in the selection list of a form.
console_replication_reasons_max: Final = 5  # Buckets whose failures the list of all replications reads.
console_replication_failures: Final = 5  # Replication failures shown for each target on the tab of a bucket.
console_lists_max: Final = 2  # Listings that console pages fetch and read concurrently.
console_pause_seconds: Final = 0.001  # The pause after each time slice of the console: enough for a short request.
console_picture_bytes_max: Final = 100 * MIB  # A larger image gets no preview until someone opens it.
console_fields_max: Final = 5_000  # Fields of a form of the console: 10 ms.
console_counted_pages: Final = 3  # Pages of 1,000 keys that one console request counts: 60 ms.
console_form_bytes_max: Final = 256 * KIB  # The size of a console form: a policy, or the names of 1,000 keys.
console_link_seconds: Final = 86_400  # How long a sign-in link of the console is valid.
console_links_max: Final = 100  # Sign-in links that are valid at the same time.
# The length of a cookie's value. With its name and attributes it has 4,096 (RFC 6265, 6.1).
cookie_chars_max: Final = 4_000
openid_seconds: Final = 600  # How long a user may take to sign in at an OpenID provider.
console_buckets_granted_max: Final = 20  # Buckets that one form grants: as many as a key can be limited to.
console_policy_rules_max: Final = 20  # Rules in the visual editor of a policy.
# Members of a group, or holders of a policy, that its deletion removes: a commit each.
console_detached_max: Final = 50
console_names_listed_max: Final = 8  # Names in a sentence, before "and 3 more".
console_key_seconds_max: Final = 100 * 365 * 86_400  # The longest time until a key that the console creates expires.
console_audit_rows: Final = 50  # Rows of the audit log, before "Show more".
console_audit_rows_max: Final = 300  # Rows of the audit log after "Show more": 60 ms.
console_users_rows: Final = 100  # Rows of the list of users, before a search is needed: 40 ms.
console_audit_keys_max: Final = 3  # Keys of one DeleteObjects request in its row of the audit log.
console_live_rows_max: Final = 500  # Requests that a browser keeps in the live view.
console_session_seconds: Final = 12 * 3600  # How long a console session lasts.
own_session_seconds_max: Final = 7 * 24 * 3600  # The longest STS session without a role.
# Objects in a zip download. Their rows and its directory take 10 MB, besides the names.
zip_objects_max: Final = 10_000
zip_name_bytes_max: Final = 2 * MIB  # The total size of the keys in a zip download. Each is in memory three times.
zips_max: Final = 8  # Concurrent zip downloads of a node.
zip_attempts_max: Final = 20  # Attempts to read an object for a zip download while no copy can be reached.
zip_retry_seconds: Final = 1.0  # The pause between those attempts.
upload_links_max: Final = 100  # Presigned upload URLs that the console creates at once: 3 ms.
upload_link_seconds: Final = 900  # How long a presigned upload URL of the console is valid.
# The timeout of a TLS handshake. Three packets lost in a row cost 7 s (RFC 6298), a satellite 0.6 s each way.
handshake_seconds: Final = 10.0
head_deadline_seconds: Final = 10.0  # The timeout for receiving the request headers.
body_stall_seconds: Final = 30.0  # How long a request body may make no progress.
requests_max: Final = 256  # Concurrent S3 requests in one process. With more, even health checks become slow.
# Further requests that only transfer large bodies. Each may hold `read_piece_bytes` of a download.
transfers_max: Final = 512
transfer_bytes_min: Final = 1 * MIB  # A body is large once this much of it was received.
request_wait_seconds: Final = 5.0  # A request that waits longer in the admission queue gets 503 SlowDown.
# The lowest average rate of a request body (Apache 2.4, mod_reqtimeout: MinRate=500).
body_pace_bytes_per_second: Final = 500.0
interim_seconds: Final = 10.0  # A client that waits for its upload gets a byte this often; SDKs wait 30 to 60 s.
# The total of those keep-alive bytes: eleven hours, and short enough for any parser of headers.
interim_bytes_max: Final = 4 * KIB
write_stall_seconds: Final = 30.0  # How long a client may read nothing of a response.
# The factor for `write_stall_seconds` on the admin port: browsers can pause a zip file, but not resume it.
admin_write_stalls: Final = 20
complaint_seconds: Final = 10.0  # An overload is logged at most this often.
certificate_look_seconds: Final = 10.0  # How soon a renewed certificate is used.
keep_alive_seconds: Final = 75.0  # How long an idle HTTP connection stays open.
sweep_seconds: Final = 0.5  # Connections are checked this often for passed deadlines.
# How much of an unread body is discarded after an early refusal, before the connection is closed.
drain_bytes_max: Final = 1 * MIB
drain_seconds: Final = 2.0  # The time allowed for discarding that body.
graceful_seconds: Final = 20.0  # How long a stopping node waits for running requests.

# --- XML --------------------------------------------------------------------------------------------------------
xml_short_bytes_max: Final = 16 * KIB  # The size of an XML document with a switch or two, which take 300 bytes.
# The size of a configuration of a bucket with a few rules; stored, it may take twice that.
xml_setting_bytes_max: Final = 32 * KIB
# The size of one tag in XML: 128 and 256 characters, each written as a reference of 9 bytes, and their elements.
xml_tag_bytes_max: Final = 4 * KIB
xml_tags_bytes_max: Final = object_tags_max * xml_tag_bytes_max  # The size of the tagging document of an object.
# The size of the tagging document of a bucket, or of a CreateBucket document.
xml_bucket_bytes_max: Final = bucket_tags_max * xml_tag_bytes_max
# The size of an ACL document: 100 grants; one has 300 bytes, and an address at most 254 more.
xml_acl_bytes_max: Final = 128 * KIB
# The size of a DeleteObjects document: 1,000 keys of 1,024 bytes, half of them escaped.
xml_delete_bytes_max: Final = 2 * MIB
# The size of a CompleteMultipartUpload document: 10,000 parts with an entity tag and a SHA512 each are 2.4 MB.
xml_complete_bytes_max: Final = 4 * MIB
# The last release of expat with security fixes, November 2026. `mys3d doctor` warns of an older one. For newer ones,
# see "Security fixes" in expat/Changes of https://github.com/libexpat/libexpat.
expat_version_min: Final = (2, 11, 0)
xml_memory_factor: Final = 8  # Bytes of memory that a byte of a document costs at most: itself twice, and its record.
# How much XML is parsed at once: a millisecond. A longer document is parsed in a thread.
xml_slice_bytes: Final = 8 * KIB
xml_attributes_max: Final = 1_000  # Attributes of one document.
xml_text_chars_max: Final = 4 * KIB  # The length of the text of an element. The longest text that S3 accepts is a key.
xml_namespaces_max: Final = 16  # Namespaces that one document declares.
xml_namespace_chars_max: Final = 256  # The length of a namespace.
interpreter_seconds: Final = 0.001  # A thread that computes releases the GIL after this long when another thread waits.
work_wait_seconds: Final = 5.0  # A request that waits longer for other documents to be parsed gets 503 SlowDown.
