//! Any file is refused as a table, or can be read without a panic, even if its checksums fit.
//!
//! The input is tried as a file, and as the blocks of one.
#![no_main]

use libfuzzer_sys::fuzz_target;
use synod_core::kb::{End, Fact, Indicator, Kb, Position, Table, catch_damage};
use synod_term::Term;

const BLOCK: usize = 64;

fuzz_target!(|bytes: &[u8]| {
    let mut blocks = bytes.to_vec();
    blocks.resize(bytes.len().next_multiple_of(BLOCK), 0);
    let checksums = (0..).zip(blocks.chunks(BLOCK)).map(|(n, it)| crc32c::crc32c_append(n, it));
    let checksums: Vec<u8> = checksums.flat_map(u32::to_le_bytes).collect();
    for file in [bytes.to_vec(), [blocks, checksums].concat()] {
        if let Ok(table) = Table::open(0, file.into(), Box::new(|| {})) {
            let is_intact = table.is_intact();
            assert!(catch_damage(|| read(table)).is_ok() || !is_intact);
        }
    }
});

fn read(table: Table) {
    let call = |key: i64| Term::structure("p", [key.into(), Term::Var(0)]).encode().expect("small");
    let (mut kb, of) = (Kb::replica(), Indicator::new("p", 2));
    kb.assert(&of, End::Last, Fact { id: Position::default(), bytes: call(0).into() });
    let packing = kb.packings(1, 1, 0).pop().expect("a fact is loose");
    kb.adopt(&packing, table.into());
    kb.retract(&of, 1);
    for key in 0..4 {
        let plan = kb.prepare(&of, &call(key));
        kb.define(&of).orders(&plan, None, 9);
    }
    kb.define(&of).facts_after(None).take(99).for_each(drop);
}
