"""Writes and reads until its input ends, and prints each title. It retries nothing by itself.

Arguments: the members' URLs, a user's JWT, and a token of the space.
"""

import select
import sys

import synod

urls, jwt, token = sys.argv[1:]
user, member = synod.Client(urls, jwt), synod.Client(urls, token)
titles: list[str] = []
shown: list[str] = []
with user.live_rpc("todo", "items") as changes:
    while not select.select([sys.stdin], [], [], 0)[0]:
        titles.append(f"python {len(titles)}")
        user.rpc("todo", "add", {"title": titles[-1], "tags": []})
        read = [item["title"] for item in user.rpc("todo", "items")]
        assert [title for title in read if title.startswith("python")] == titles, read
        while titles[-1] not in shown:
            change = next(changes)
            assert not change.removed, change
            shown += [item["title"] for item in change.added]
        assert len(shown) == len(set(shown)), shown

        assert member.transact("tick", agent="todo")
        assert len(member.facts("ticked(_)", local=True)) == len(titles)
        print(titles[-1], flush=True)
