//! The requests of an engine that the node answers with one term.

use super::wire::wire_enum;

wire_enum! {
    /// What an engine requests from the node while it runs something.
    pub enum Ask {
        /// The space's newest version (a Raft read index): an integer.
        0 => ReadIndex,
        /// The path of a base file for an index: a string.
        1 => AsOf {
            /// The index.
            index: u64,
        },
        /// What the node knows at present, such as `members` or `instances(Agent)`; the empty list where there is no node.
        2 => About {
            /// The encoded question.
            what: Vec<u8>,
        },
        /// The path of a module's file in the agent's folder: a string.
        3 => Module {
            /// Its name.
            name: String,
        },
        /// The outcome of a proposal that was reported as unknown: `committed(Index)`, `refused` or `unknown`.
        4 => Fate {
            /// The command's id.
            id: String,
        },
        /// What an agent exports, as far as it can be asked: a list of `Name/Arity`; an empty one if it exports nothing, or
        /// is not known.
        6 => Exports {
            /// The agent.
            agent: String,
        },
        /// What an import of all exports of an agent brings, also while that agent is down: a list of `Name/Arity`.
        20 => Imports {
            /// The agent.
            agent: String,
        },
        /// What is known of a goal that is to be solved outside of the space only once: `done(Goal)` or `none`.
        7 => Outside {
            /// The encoded term under which its answer is kept.
            key: Vec<u8>,
            /// Whether only a digest of that may reach the log.
            is_private: bool,
        },
        /// To keep the answer of such a goal: `true` when it is in the space.
        8 => DoneOutside {
            /// The encoded term.
            key: Vec<u8>,
            /// The encoded goal, with its answer.
            goal: Vec<u8>,
        },
        /// To note that the answer which is kept for such a goal is that of another one: `true`.
        11 => OtherOutside,
        /// To note that the innermost such goal has failed or thrown: `true`.
        12 => FailedOutside,
        /// The keys of subjects, to read the facts in a base: a string in base64url of the bytes of a
        /// `synod_core::subject::KeyRing`. It lacks those of forgotten subjects.
        9 => SubjectKeys {
            /// The numbers of the keys.
            ids: Vec<u64>,
        },
        /// The same for the keys that seal private terms: that of the space, and those of subjects.
        21 => PrivateKeys {
            /// The encoded subjects.
            subjects: Vec<Vec<u8>>,
            /// The encoded key of an answer of `once_outside/2` that needs a key of its own.
            answer: Option<Vec<u8>>,
        },
        /// To have that key of an answer destroyed with any of some subjects: `true` when the space knows of this.
        22 => TieOutside {
            /// The encoded term under which the answer is kept.
            key: Vec<u8>,
            /// The numbers of the keys that seal it.
            sealed_by: Vec<u64>,
            /// The encoded subjects.
            subjects: Vec<Vec<u8>>,
            /// Whether to leave an answer alone that is tied to some subject.
            is_only_if_untied: bool,
        },
        /// The answer of a capability of the node to a goal; the empty list where there is no node.
        10 => Capability {
            /// The encoded goal.
            goal: Vec<u8>,
            /// The name of a file that it is about.
            file: Option<String>,
        },
    }
}
