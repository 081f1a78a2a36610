"""A client that runs in the background and prints what happens to it."""
from harness.process import Process


class ClientProgram(Process):
    def start(self):
        self.env = {**self.env, "PYTHONUNBUFFERED": ""}  # unbuffered, print() writes word by word, and a library's log may split the line
        return super().start()

    def events(self, *kinds):
        """The words of each complete line that begins with one of these words."""
        lines = (line.split() for line in self.output().split("\n")[:-1] if line.startswith(kinds))
        return [words for words in lines if words[0] in kinds]
