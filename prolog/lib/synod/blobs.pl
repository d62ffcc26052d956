%%%% Big data beside facts.

%% blob(+File, -Hash) is det.
%
% Copies File into the node's [blob store](../guides/files.md#blobs), and waits until most voters have it on disk. Hash is
% its BLAKE3 hash, a string of 64 hex digits. Each member keeps the blob while a fact contains that string.
%
% ```
% :- replicated(report/1).
% on(start) :- every(3600, store).
% on(timer(store)) :- blob("report.pdf", Hash), assertz(report(Hash)).
% ```
%
% Errors: `existence_error(source_sink, File)`, `permission_error(open, source_sink, File)`, and for an unbound File:
%
% ```
% ?- blob_store(_, Hash).
%    error(instantiation_error,blob/2).
% ```
blob(File, Hash) :-
    must_be_text(File, blob/2),
    host(capability(blob, File), Hash0),
    Hash = Hash0.

%% blob_store(+File, -Hash) is det.
%
% As `blob/2`. Use this name on SWI-Prolog, which has its own `blob/2`.
blob_store(File, Hash) :-
    blob(File, Hash).

%% blob_file(+Hash, -File) is det.
%
% Returns the path of a read-only file with the blob's contents, as a string. The node fetches the blob from other
% members if needed, which does not count towards the handler's time limit.
%
% ```
% on(start) :- subscribe(reports).
% on(message(reports, _, stored(Hash))) :- blob_file(Hash, File), agent_log(info, "it is in ~s", [File]).
% ```
%
% Errors: `existence_error(blob, Hash)` if no reachable member has it; `domain_error(hash, Hash)`.
blob_file(Hash, File) :-
    must_be_text(Hash, blob_file/2),
    host(capability(blob_file(Hash)), Found),
    (   Found = file(File0) -> File = File0
    ;   Found == invalid -> domain_error(hash, Hash, blob_file/2)
    ;   throw(error(existence_error(blob, Hash), blob_file/2))
    ).
