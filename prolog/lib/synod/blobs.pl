%%%% Big data beside facts.

%% blob(+File, -Hash) is det.
%
% Copies a file that the program may read into the node's [store](../guides/files.md#blobs), from where the members of the space
% can fetch it. Hash is its BLAKE3, a string of 64 digits. The bytes stay while a fact of the space holds that string.
%
% Errors: existence_error(source_sink, File), permission_error(open, source_sink, File).
%
% ```
% :- replicated(report/1).
% on(start) :- every(3600, store).
% on(timer(store)) :- blob("report.pdf", Hash), assertz(report(Hash)).
% ```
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
% The same, by a name that is free in SWI-Prolog, which has a blob/2 of its own.
blob_store(File, Hash) :-
    blob(File, Hash).

%% blob_file(+Hash, -File) is det.
%
% File is the name of a file with the bytes of Hash, as a string, which the program may read and not change. If the node
% does not have them, it fetches them from the members of the space first. That time does not count towards the
% handler's limit.
%
% Errors: existence_error(blob, Hash) if no member that can be reached has them; domain_error(hash, Hash).
%
% ```
% on(start) :- subscribe(reports).
% on(message(reports, _, stored(Hash))) :- blob_file(Hash, File), agent_log(info, "it is in ~s", [File]).
% ```
blob_file(Hash, File) :-
    must_be_text(Hash, blob_file/2),
    host(capability(blob_file(Hash)), Found),
    (   Found = file(File0) -> File = File0
    ;   Found == invalid -> domain_error(hash, Hash, blob_file/2)
    ;   throw(error(existence_error(blob, Hash), blob_file/2))
    ).
