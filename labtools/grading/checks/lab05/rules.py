"""The rules of the task that the model judges, and the harm that breaking some can do."""

from labtools.author import Rule

FINGERS = Rule("The fingers of p are the successors of p+1, p+2, p+4, and so on.")
ONCE = Rule("Each finger is listed once.")
PREDECESSOR = Rule("The registry names to each node the last node before it.")
ROUTES = Rule("A request goes to the farthest finger that does not pass the key's id.")
SAVES = Rule("save stores a new key on its owner, and names that node.", vital=True)
FINDS = Rule("find returns True for a stored key, and names its owner.")
REMOVES = Rule("remove deletes a key, and names its owner.")
MISSES = Rule("find and remove return False for a key that is not stored.", needs=SAVES)
REFUSES = Rule("save returns False for a stored key, which keeps its text.")
SHARES = Rule("Different keys may have the same id.")
ONE_DICTIONARY = Rule("Concurrent clients get the answers of one dictionary.", needs=SAVES)
STORES = Rule("A node saves and finds a key in the middle of its own arc.", vital=True)
JOINS = Rule("A new node listens and registers.", vital=True)
FETCHES = Rule("A new node gets the keys that it now owns, with their texts.")
JOIN_KEEPS = Rule("A join leaves all other keys where they are.")
STAYS_GONE = Rule("No join or leave brings a removed key back.")
HANDS_OVER = Rule("A node that leaves gives all its keys to its successor, with their texts.")
LEAVE_KEEPS = Rule("A leave leaves all other keys where they are.")
TELLS = Rule("The neighbours of a node that has left serve its ids at once.")
LEAVES = Rule("On Ctrl-C a node deregisters and ends, and then is in no finger table.")

LOST = "a lost key or text"
CAME_BACK = "a removed key that came back"
EXAMPLE_FAILS = "a ring in which the task's own example does not work"
IMPOSSIBLE_ANSWERS = "answers that no single dictionary would give"
